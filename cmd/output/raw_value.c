/* raw_value.c: see raw_value.h. */
#include "cmd/output/raw_value.h"

#include <stdlib.h>

#include "format/text/json.h"

/* Prints the text of a JSON string. */
static void print_string(struct cmd_out *out, struct esdb_text json) {
    struct fmt_json_value v = {json.at, json.len, '"', false};
    char small[1024], *text = json.len <= sizeof small ? small : cmd_grow(NULL, json.len);
    size_t len;

    if (fmt_json_unescape(&v, text, &len) == 0)
        cmd_out_plain(out, (struct esdb_text){text, len});
    else
        cmd_out_stored_json(out, json); /* a lone surrogate is not valid text */
    if (text != small)
        free(text);
}

void cmd_print_raw_value(struct cmd_out *out, struct esdb_text json) {
    if (json.len == 0)
        return;
    if (*json.at == '"')
        print_string(out, json);
    else
        cmd_out_stored_json(out, json);
}
