# consume.bash: makes the programs of consume_client.c and take.c, for this test file, and puts them on PATH.
build_consume() {
    local source program
    for source in consume_client take; do
        program=${source%_client}
        [ -e "$BATS_FILE_TMPDIR/$program" ] ||
            gcc -std=gnu11 -Wall -Wextra -Werror -I"$REPO/libcore" "$REPO/tests/lib/$source.c" -o "$BATS_FILE_TMPDIR/$program" \
                "$BUILD_DIR/libesdb.a" -lyaml -lzstd -llz4 -pthread
    done
    PATH=$BATS_FILE_TMPDIR:$PATH
}
