/* text_table.c: see text_table.h. */
#include "cmd/output/text_table.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "cmd/output/pager.h"
#include "format/text/utf8.h"
#include "libcore/os/utf8_locale.h"

#define KEPT_ROWS 100
#define KEPT_BYTES (4u << 20)
#define CELL_BYTES 1024u /* maximum of a text; more does not fit into a line */
#define COLUMN_MAX 64u   /* default maximum of all columns except the last */
#define LAST_MIN 6u      /* of the last column, which must not vanish; the line wraps instead */

struct cell {
    char *at; /* with control characters made visible; owned */
    size_t len;
    bool is_cut;
};

static struct {
    struct cmd_table_column columns[CMD_TABLE_COLUMNS_MAX];
    int count;
    char end;
    unsigned terminal; /* its width in columns */
    bool is_begun;     /* the titles were printed, and the widths are fixed */
    struct cell titles[CMD_TABLE_COLUMNS_MAX];
    struct cell rows[KEPT_ROWS][CMD_TABLE_COLUMNS_MAX];
    struct cmd_row_style styles[KEPT_ROWS];
    int row_count;
    size_t bytes;        /* of all cells so far */
    unsigned paged_from; /* cmd_pager_threshold() */
    bool is_paged;       /* known once it is begun */
} table;

/* Sets *len to the bytes of the first character, and returns its columns. What the locale does not know counts as one. */
static unsigned measure(const char *at, const char *end, size_t *len) {
    static locale_t utf8;
    static bool is_opened;
    wchar_t character;

    *len = 1;
    if ((unsigned char)*at < 0x80)
        return 1;
    if (!is_opened)
        utf8 = es_utf8_locale_open();
    is_opened = true;
    int bytes = fmt_utf8_sequence(at, end);

    *len = bytes > 0 ? (size_t)bytes : 1;
    if (!utf8)
        return 1;
    locale_t previous = uselocale(utf8);
    int width = mbrtowc(&character, at, *len, &(mbstate_t){0}) == *len ? wcwidth(character) : -1;

    uselocale(previous);
    return width < 0 ? 1 : (unsigned)width;
}

/* Returns how many bytes of the text fit into `columns`; *used: the columns that they take. */
static size_t fit(const char *text, size_t len, unsigned columns, unsigned *used) {
    size_t i = 0, bytes;

    for (*used = 0; i < len; i += bytes) {
        unsigned width = measure(text + i, text + len, &bytes);

        if (*used + width > columns)
            break;
        *used += width;
    }
    return i;
}

static struct cell make_cell(struct esdb_text text) {
    size_t raw = text.len < CELL_BYTES || table.paged_from > 0 ? text.len : CELL_BYTES;
    struct cell c = {.at = cmd_grow(NULL, 4 * raw + 1), .is_cut = raw < text.len};

    c.len = cmd_make_visible(text.at, raw, "", c.at);
    table.bytes += c.len;
    return c;
}

static void print_spaces(struct cmd_out *out, unsigned n) {
    cmd_out_printf(out, "%*s", (int)n, "");
}

static unsigned most(const struct cmd_table_column *k) {
    return k->most ? k->most : COLUMN_MAX;
}

/* Prints as much of the cell as fits into `room` columns, with `…` at its end if it was cut. Returns the columns
 * used. */
static unsigned print_cell(struct cmd_out *out, const struct cell *c, unsigned room) {
    unsigned used;

    if (table.is_paged)
        room = UINT_MAX;

    size_t bytes = fit(c->at, c->len, room, &used);
    bool is_cut = bytes < c->len || c->is_cut;

    if (is_cut && room > 0) {
        bytes = fit(c->at, c->len, room - 1, &used);
        used++;
    }
    cmd_out_add(out, c->at, bytes);
    if (is_cut && room > 0)
        cmd_out_text(out, "\u2026");
    return used;
}

static void print_row(struct cmd_out *out, const struct cell *cells, struct cmd_row_style style) {
    unsigned column = 0, begin = 0; /* current column; where the next cell should begin */

    if (style.follows_gap)
        cmd_out_text(out, CMD_GAP);
    if (style.is_dim)
        cmd_out_color(out, CMD_DIM);
    for (int i = 0; i < table.count; i++) {
        const struct cmd_table_column *k = &table.columns[i];
        bool has_color = k->color != CMD_PLAIN && !style.is_dim;
        unsigned used;

        if (has_color)
            cmd_out_color(out, k->color);
        if (i == table.count - 1) {
            print_cell(out, &cells[i], table.terminal > column + LAST_MIN ? table.terminal - column : LAST_MIN);
            break;
        }
        if (k->is_number) {
            fit(cells[i].at, cells[i].len, most(k), &used);
            if (column + used < begin + k->width) {
                print_spaces(out, begin + k->width - used - column);
                column = begin + k->width - used;
            }
        }
        column += print_cell(out, &cells[i], most(k));
        if (has_color)
            cmd_out_color(out, CMD_PLAIN);
        begin += k->width + 2;
        used = column + 2 < begin ? begin - column : 2;
        print_spaces(out, used);
        column += used;
    }
    cmd_out_add(out, &table.end, 1);
    if (style.is_dim)
        cmd_out_color(out, CMD_PLAIN);
}

static void print_titles(struct cmd_out *out) {
    print_row(out, table.titles, (struct cmd_row_style){.is_dim = true});
    for (int i = 0; i < table.count; i++)
        free(table.titles[i].at);
}

static bool holds_enough(void) {
    return table.row_count == KEPT_ROWS || table.bytes > KEPT_BYTES;
}

/* Prints the rows that were held back. */
static void begin(struct cmd_out *out) {
    unsigned lines = (unsigned)table.row_count + (table.titles[0].at != NULL);

    table.is_paged = table.paged_from > 0 && (lines >= table.paged_from || holds_enough());
    out->before_flush = NULL;
    table.is_begun = true;
    for (int r = 0; r < table.row_count; r++)
        for (int i = 0; i < table.count; i++) {
            unsigned used;

            fit(table.rows[r][i].at, table.rows[r][i].len, most(&table.columns[i]), &used);
            if (used > table.columns[i].width)
                table.columns[i].width = used;
        }
    if (table.titles[0].at)
        print_titles(out);
    for (int r = 0; r < table.row_count; r++) {
        print_row(out, table.rows[r], table.styles[r]);
        for (int i = 0; i < table.count; i++)
            free(table.rows[r][i].at);
    }
    table.row_count = 0;
}

void cmd_table_style_next_row(struct cmd_row_style style) {
    table.styles[table.row_count] = style;
}

void cmd_table_row(struct cmd_out *out, const struct cmd_table_column *columns, int count,
                   const struct esdb_text *texts, char end) {
    struct cell *row = table.rows[table.row_count++];

    if (table.count == 0) {
        memcpy(table.columns, columns, (size_t)count * sizeof *columns);
        for (int i = 0; columns[0].title && i < count; i++) {
            table.titles[i] = make_cell(fmt_text(columns[i].title));
            table.columns[i].title = NULL;
            if (table.titles[i].len > table.columns[i].width)
                table.columns[i].width = (unsigned)table.titles[i].len;
        }
        table.count = count;
        table.end = end;
        table.paged_from = cmd_pager_threshold();
        table.terminal = out->width;
        out->before_flush = begin;
    }
    for (int i = 0; i < count; i++)
        row[i] = make_cell(texts[i]);
    if (!table.is_begun) {
        if (holds_enough())
            begin(out);
        return;
    }
    print_row(out, row, table.styles[0]);
    for (int i = 0; i < count; i++)
        free(row[i].at);
    table.row_count = 0;
}
