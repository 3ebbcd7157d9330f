/* csv.c: see csv.h. */
#include "cmd/output/csv.h"

#include <string.h>

#include "cmd/process/served.h"
#include "format/text/base64.h"
#include "format/text/json.h"

#define ROW_PIECE (1u << 20) /* a longer row is printed in pieces, so that many large cells need not fit into memory */

static char separator; /* '\0': another format */
static bool is_exact, has_printed_header;
static struct es_buffer header, row; /* each cell is followed by a separator */
static struct es_buffer scratch;

/* ---- options ---- */

void cmd_csv_choose(const char *format) {
    separator = '\0';
    if (strcmp(format, "csv") == 0)
        separator = ',';
    if (strcmp(format, "tsv") == 0)
        separator = '\t';
}

bool cmd_csv_is_chosen(void) {
    return separator != '\0';
}

void cmd_csv_check_options(void) {
    is_exact = cmd_has("exact");
    if (is_exact && !cmd_csv_is_chosen())
        cmd_usage_error("--exact requires --output csv or tsv");
}

/* ---- cells ---- */

/* Returns room for `len` more bytes, or exits. */
static char *reserve(struct es_buffer *b, size_t len) {
    if (es_buffer_reserve(b, len) != 0)
        cmd_buffer_text(b);
    return b->chars + b->len;
}

/* Some spreadsheets drop white space before they look, and East Asian ones accept the full-width signs. */
static bool begins_like_formula(struct esdb_text text) {
    static const char *const wide[] = {"\uff1d", "\uff0b", "\uff0d", "\uff20"};

    while (text.len > 0 && *text.at == ' ')
        text = (struct esdb_text){text.at + 1, text.len - 1};
    if (text.len == 0)
        return false;
    for (size_t i = 0; i < sizeof wide / sizeof *wide && *text.at == *wide[0]; i++)
        if (fmt_text_begins(text, wide[i]))
            return true;
    return *text.at != '\0' && strchr("=+-@\t\r\n", *text.at);
}

/* Any usual separator counts, because readers guess theirs, or split at several. */
static bool needs_quotes(struct esdb_text text) {
    static const bool is_special[256] = {
        ['"'] = true, [','] = true, [';'] = true, ['|'] = true, ['\t'] = true, ['\r'] = true, ['\n'] = true};

    for (size_t i = 0; i < text.len; i++)
        if (is_special[(unsigned char)text.at[i]])
            return true;
    return text.len > 0 && (text.at[0] == ' ' || text.at[text.len - 1] == ' ');
}

static void put_text(struct es_buffer *b, struct esdb_text text, bool is_quoted) {
    char *at = reserve(b, 2 * text.len + sizeof "\"'\",");

    is_quoted = is_quoted || needs_quotes(text);
    if (is_quoted)
        *at++ = '"';
    if (!is_exact && begins_like_formula(text))
        *at++ = '\'';
    for (size_t i = 0; i < text.len; i++) {
        char c = text.at[i];

        at[0] = at[1] = c;
        at += c == '"' ? 2 : 1;
    }
    if (is_quoted)
        *at++ = '"';
    *at++ = separator;
    b->len = (size_t)(at - b->chars);
}

static void put_literal(struct esdb_text text) {
    es_buffer_add_text(&row, text);
    es_buffer_add(&row, &separator, 1);
}

void cmd_csv_text(struct esdb_text text) {
    if (row.len > ROW_PIECE) {
        cmd_csv_print_header();
        cmd_out_plain(cmd_stdout(), cmd_buffer_text(&row));
        es_buffer_clear(&row);
    }
    put_text(&row, text, is_exact);
}

void cmd_csv_number(uint64_t n) {
    char digits[20];

    put_literal((struct esdb_text){digits, cmd_put_number(digits, n)});
}

void cmd_csv_base64(struct esdb_text bytes) {
    char *text = reserve(&scratch, fmt_base64_encoded_size(bytes.len) + 1);

    cmd_csv_text((struct esdb_text){text, fmt_base64_encode(bytes.at, bytes.len, text)});
}

static void put_string(struct esdb_text json) {
    struct fmt_json_value v = {json.at, json.len, '"', false};
    char *text = reserve(&scratch, json.len);
    size_t len;

    if (fmt_json_unescape(&v, text, &len) == 0)
        cmd_csv_text((struct esdb_text){text, len});
    else
        cmd_csv_text(json); /* a lone surrogate is not valid text */
}

void cmd_csv_json(struct esdb_text json) {
    if (!json.at || (*json.at == 'n' && !is_exact))
        put_literal(FMT_TEXT(""));
    else if (*json.at == '"')
        put_string(json);
    else if (*json.at == '{' || *json.at == '[')
        cmd_csv_text(json);
    else
        put_literal(json);
}

/* ---- lines ---- */

static void print_line(struct es_buffer *cells) {
    struct esdb_text line = cmd_buffer_text(cells);

    if (line.len == 1 && !is_exact) { /* most readers skip an empty line */
        cmd_out_text(cmd_stdout(), "\"\"\n");
    } else if (line.len > 0) {
        cells->chars[line.len - 1] = '\n';
        cmd_out_plain(cmd_stdout(), line);
    }
    es_buffer_clear(cells);
}

void cmd_csv_clear_header(void) {
    es_buffer_clear(&header);
}

void cmd_csv_add_column(struct esdb_text name) {
    put_text(&header, name, false);
}

/* After a lost connection, the client has the header from an earlier run. */
void cmd_csv_print_header(void) {
    if (header.len == 0 || has_printed_header)
        return;
    has_printed_header = true;
    if (!cmd_client_variable("HAS_HEADER"))
        print_line(&header);
}

void cmd_csv_end_row(void) {
    cmd_csv_print_header();
    print_line(&row);
}
