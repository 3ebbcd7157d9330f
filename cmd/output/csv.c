/* csv.c: see csv.h. */
#include "cmd/output/csv.h"

#include <string.h>

#include "cmd/process/served.h"
#include "format/text/base64.h"
#include "format/text/json.h"

#define ROW_PIECE (1u << 20) /* a longer row is printed in pieces, so that many large cells need not fit into memory */

static char separator; /* '\0': another format */
static bool is_exact, omits_header, has_printed_header;
static struct es_buffer header, next_row; /* each cell is followed by a separator */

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
    omits_header = cmd_has("no-header");
    if ((is_exact || omits_header) && !cmd_csv_is_chosen())
        cmd_usage_error("%s requires --output csv or tsv", is_exact ? "--exact" : "--no-header");
}

/* ---- cells ---- */

/* Some spreadsheets drop white space before they look, and East Asian ones accept the full-width signs. */
static bool begins_like_formula(struct esdb_text text) {
    static const char *const wide[] = {"\uff1d", "\uff0b", "\uff0d", "\uff20"};
    static const bool is_sign[256] = {['='] = true,  ['+'] = true,  ['-'] = true, ['@'] = true,
                                      ['\t'] = true, ['\r'] = true, ['\n'] = true};

    while (text.len > 0 && *text.at == ' ')
        text = (struct esdb_text){text.at + 1, text.len - 1};
    if (text.len == 0)
        return false;
    for (size_t i = 0; i < sizeof wide / sizeof *wide && *text.at == *wide[0]; i++)
        if (fmt_text_begins(text, wide[i]))
            return true;
    return is_sign[(unsigned char)*text.at];
}

/* Any usual separator counts, because readers guess theirs, or split at several. */
static bool needs_quotes(struct esdb_text text) {
    static const bool is_special[256] = {['"'] = true,  [','] = true,  [';'] = true, ['|'] = true,
                                         ['\t'] = true, ['\r'] = true, ['\n'] = true};

    for (size_t i = 0; i < text.len; i++)
        if (is_special[(unsigned char)text.at[i]])
            return true;
    return text.len > 0 && (text.at[0] == ' ' || text.at[text.len - 1] == ' ');
}

/* Returns the place for a cell's text of up to `len` bytes, with room for what end_text() adds. NULL: no memory. */
static char *begin_text(struct es_buffer *row, size_t len) {
    if (row == &next_row && row->len > ROW_PIECE) {
        cmd_csv_print_header();
        /* The last separator stays, so that an empty last cell does not look like an empty line. */
        cmd_out_plain(cmd_stdout(), (struct esdb_text){cmd_buffer_text(row).at, row->len - 1});
        es_buffer_clear(row);
        es_buffer_add(row, &separator, 1);
    }
    return es_buffer_reserve(row, 2 * len + sizeof "\"'\",") == 0 ? row->chars + row->len : NULL;
}

/* These two change a text in place, and return its new length. */
static size_t prepend(char *text, size_t len, char c) {
    memmove(text + 1, text, len);
    *text = c;
    return len + 1;
}

static size_t double_quotes(char *text, size_t len) {
    if (!memchr(text, '"', len))
        return len;

    const char *copy =
        memcpy(text + len + 1, text, len); /* so far ahead that no byte is overwritten before it is read */
    char *at = text;

    for (size_t i = 0; i < len; i++) {
        char c = copy[i];

        at[0] = at[1] = c;
        at += c == '"' ? 2 : 1;
    }
    return (size_t)(at - text);
}

/* Makes a cell of the text at the place from begin_text(). Most texts can stay as they are. */
static void end_text(struct es_buffer *row, size_t len, bool is_quoted) {
    char *text = row->chars + row->len;

    is_quoted = is_quoted || needs_quotes((struct esdb_text){text, len});
    if (!is_exact && begins_like_formula((struct esdb_text){text, len}))
        len = prepend(text, len, '\'');
    if (is_quoted) {
        len = prepend(text, double_quotes(text, len), '"');
        text[len++] = '"';
    }
    text[len++] = separator;
    row->len += len;
}

static void put_text(struct es_buffer *row, struct esdb_text text, bool is_quoted) {
    char *at = begin_text(row, text.len);

    if (!at)
        return;
    if (text.len > 0) /* otherwise, text.at may be NULL */
        memcpy(at, text.at, text.len);
    end_text(row, text.len, is_quoted);
}

static void put_literal(struct es_buffer *row, struct esdb_text text) {
    es_buffer_add_text(row, text);
    es_buffer_add(row, &separator, 1);
}

void cmd_csv_text(struct es_buffer *row, struct esdb_text text) {
    put_text(row, text, is_exact);
}

void cmd_csv_number(struct es_buffer *row, uint64_t n) {
    char digits[20];

    put_literal(row, (struct esdb_text){digits, cmd_put_number(digits, n)});
}

void cmd_csv_base64(struct es_buffer *row, struct esdb_text bytes) {
    char *at = begin_text(row, fmt_base64_encoded_size(bytes.len));

    if (at)
        end_text(row, fmt_base64_encode(bytes.at, bytes.len, at), is_exact);
}

static void put_string(struct es_buffer *row, struct esdb_text json) {
    struct fmt_json_value v = {json.at, json.len, '"', false};
    char *at = begin_text(row, json.len);
    size_t len;

    if (!at)
        return;
    if (fmt_json_unescape(&v, at, &len) == 0)
        end_text(row, len, is_exact);
    else
        cmd_csv_text(row, json); /* a lone surrogate is not valid text */
}

void cmd_csv_json(struct es_buffer *row, struct esdb_text json) {
    if (!json.at || (*json.at == 'n' && !is_exact))
        put_literal(row, FMT_TEXT(""));
    else if (*json.at == '"')
        put_string(row, json);
    else if (*json.at == '{' || *json.at == '[')
        cmd_csv_text(row, json);
    else
        put_literal(row, json);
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
    cmd_buffer_text(&header); /* exits without memory */
}

/* After a lost connection, the client has the header from an earlier run. */
void cmd_csv_print_header(void) {
    if (header.len == 0 || has_printed_header)
        return;
    has_printed_header = true;
    if (!omits_header && !cmd_client_variable("HAS_HEADER"))
        print_line(&header);
}

struct es_buffer *cmd_csv_row(void) {
    return &next_row;
}

void cmd_csv_end_row(void) {
    cmd_csv_print_header();
    print_line(&next_row);
}
