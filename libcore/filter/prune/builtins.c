#include "libcore/filter/prune/builtins.h"

#include <stdio.h>
#include <string.h>

#include "format/text/compare.h"

#define NAME_LEN_MAX 32u

/* As `builtins` prints them, each between two spaces. A program that calls any other function gets whole events. */
static const char *const functions[] = {
    [ES_ROLE_TAKES_PATHS] = " del/1 path/1 pick/1 ",
    [ES_ROLE_READS_TYPE] =
        " IN/2 add/1 empty/0 env/0 error/1 first/1 fmax/2 fmin/2 fmod/2 infinite/0 isempty/1 last/1 limit/2 nan/0 "
        "not/0 nth/2 pow/2 range/1 range/2 range/3 skip/2 type/0 ",
    [ES_ROLE_READS_KEYS] = " has/1 keys/0 keys_unsorted/0 length/0 ",
    [ES_ROLE_READS_CLOCK] = " now/0 ",
    [ES_ROLE_SELECTS] =
        " arrays/0 booleans/0 iterables/0 nulls/0 numbers/0 objects/0 scalars/0 select/1 strings/0 values/0 ",
    [ES_ROLE_TAKES_ELEMENT] = " first/0 last/0 ",
    [ES_ROLE_MAPS] = " all/1 any/1 map/1 ",
    [ES_ROLE_PIPES] = " all/2 any/2 ",
    [ES_ROLE_READS_ALL] =
        " IN/1 INDEX/1 INDEX/2 JOIN/2 JOIN/3 JOIN/4 abs/0 acos/0 acosh/0 add/0 all/0 any/0 ascii_downcase/0 "
        "ascii_upcase/0 asin/0 asinh/0 atan/0 atan2/2 atanh/0 bsearch/1 builtins/0 capture/1 capture/2 cbrt/0 "
        "ceil/0 combinations/0 combinations/1 contains/1 copysign/2 cos/0 cosh/0 debug/0 debug/1 delpaths/1 "
        "drem/2 endswith/1 erf/0 erfc/0 error/0 exp/0 exp10/0 exp2/0 explode/0 expm1/0 fabs/0 fdim/2 finites/0 "
        "flatten/0 flatten/1 floor/0 fma/3 format/1 frexp/0 from_entries/0 fromdate/0 fromdateiso8601/0 "
        "fromjson/0 fromstream/1 gamma/0 getpath/1 gmtime/0 group_by/1 gsub/2 gsub/3 have_decnum/0 "
        "have_literal_numbers/0 hypot/2 implode/0 in/1 index/1 indices/1 inside/1 isfinite/0 isinfinite/0 isnan/0 "
        "isnormal/0 j0/0 j1/0 jn/2 join/1 ldexp/2 leaf_paths/0 lgamma/0 lgamma_r/0 localtime/0 log/0 log10/0 "
        "log1p/0 log2/0 logb/0 ltrim/0 ltrimstr/1 map_values/1 match/1 match/2 max/0 max_by/1 min/0 min_by/1 "
        "mktime/0 modf/0 nearbyint/0 nextafter/2 nexttoward/2 normals/0 nth/1 paths/0 paths/1 pow10/0 recurse/0 "
        "recurse/1 recurse/2 recurse_down/0 remainder/2 repeat/1 reverse/0 rindex/1 rint/0 round/0 rtrim/0 "
        "rtrimstr/1 scalars_or_empty/0 scalb/2 scalbln/2 scan/1 scan/2 setpath/2 significand/0 sin/0 sinh/0 "
        "sort/0 sort_by/1 split/1 split/2 splits/1 splits/2 sqrt/0 startswith/1 stderr/0 strflocaltime/1 "
        "strftime/1 strptime/1 sub/2 sub/3 tan/0 tanh/0 test/1 test/2 tgamma/0 to_entries/0 toboolean/0 todate/0 "
        "todateiso8601/0 tojson/0 tonumber/0 tostream/0 tostring/0 transpose/0 trim/0 trimstr/1 trunc/0 "
        "truncate_stream/1 unique/0 unique_by/1 until/2 utf8bytelength/0 walk/1 while/2 with_entries/1 y0/0 y1/0 "
        "yn/2 ",
};

enum es_builtin_role es_builtin_role(struct esdb_text name, unsigned arguments) {
    char wanted[NAME_LEN_MAX + sizeof " /4294967295 "];
    if (name.len > NAME_LEN_MAX)
        return ES_ROLE_UNKNOWN;
    snprintf(wanted, sizeof wanted, " %.*s/%u ", (int)name.len, name.at, arguments);
    for (size_t role = ES_ROLE_UNKNOWN + 1; role < sizeof functions / sizeof *functions; role++)
        if (strstr(functions[role], wanted))
            return (enum es_builtin_role)role;
    return ES_ROLE_UNKNOWN;
}

bool es_builtin_is_implicit(struct esdb_text name) {
    static const char *const implicit[] = {"empty", "error", "format", "recurse", "tostring", "type"};
    for (size_t i = 0; i < sizeof implicit / sizeof *implicit; i++)
        if (fmt_text_is(name, implicit[i]))
            return true;
    return fmt_text_begins(name, "_");
}
