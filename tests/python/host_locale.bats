#!/usr/bin/env bats
# A program that uses the library may set a locale.
load ../lib/load

# bats test_tags=quick
@test "a decimal comma changes no result" {
    new_store
    printf 'LC_NUMERIC\ndecimal_point "<U002C>"\nthousands_sep ""\ngrouping -1\nEND LC_NUMERIC\n' >definition
    printf '<code_set_name> ANSI_X3.4-1968\n<escape_char> /\nCHARMAP\n<U0000>..<U007F> /x00\nEND CHARMAP\n' >characters
    run localedef -c -f ./characters -i ./definition ./comma # it warns of the missing categories
    LOCPATH=$PWD "$BATS_TEST_DIRNAME/bin/python3" - <<'END'
import locale
import libesdb

locale.setlocale(locale.LC_NUMERIC, "comma")
with libesdb.Store("store") as store:
    for amount in 0.1, 0.2:
        store.append("a", libesdb.NewEvent("Paid", amount))
    assert store.fold("a", reduce=". + $event.data", init=0).value == 0.1 + 0.2
assert locale.localeconv()["decimal_point"] == ","
END
}
