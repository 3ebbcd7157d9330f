/* trace_draw.c: prints graphs as JSON, for Graphviz, as trees and as statistics. See trace_draw.h. */
#include "cmd/trace/trace_draw.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/common/cmd.h"

#define PART_SIZE (64u << 10)
#define TEXT_MAX 255u /* maximum length of an id, a type, a stream */

/* ---- pieces ---- */

/* Text on a line of its own or in a label: control characters appear as \xNN, even if the output is a file. */
static void put_visible(struct cmd_out *out, struct esdb_text text) {
    assert(text.len <= 4 * TEXT_MAX);
    cmd_out_advance(out, cmd_make_visible(text.at, text.len, "", cmd_out_reserve(out, 4 * text.len)));
}

static struct esdb_text id_of(const esdb_trace *t, uint32_t node) {
    return esdb_trace_get_node(t, node)->event_id;
}

void cmd_draw_cycle(esdb_trace *t, char *text, size_t room) {
    size_t count, len = 0;
    const uint32_t *cycle = esdb_trace_get_order(t, &count);

    for (size_t i = 0; i <= count; i++) {
        struct esdb_text id = id_of(t, cycle[i % count]);

        if (len + id.len + 12 > room) { /* "..." and the arrow */
            len += (size_t)snprintf(text + len, room - len, "...");
            break;
        }
        len += (size_t)snprintf(text + len, room - len, "%.*s%s", (int)id.len, id.at, i < count ? " -> " : "");
    }
}

/* ---- JSON ---- */

void cmd_draw_part(struct es_buffer *record) {
    if (record->failed || record->len < PART_SIZE)
        return;
    cmd_out_stored_json(cmd_stdout(), (struct esdb_text){record->chars, record->len - 1});
    record->at[0] = record->at[record->len - 1]; /* tells the writer whether a comma is due */
    record->len = 1;
}

static void put_roots(struct es_buffer *b, const esdb_trace *t, size_t nodes) {
    uint32_t first = 0;

    while (first < nodes && esdb_trace_get_node(t, first)->cause_count > 0)
        first++;
    if (first < nodes)
        es_put_text(b, "root", id_of(t, first));
    else
        es_put_null(b, "root");
    es_put_array(b, "roots");
    for (uint32_t i = first; i < nodes; i++)
        if (esdb_trace_get_node(t, i)->cause_count == 0)
            es_put_text(b, NULL, id_of(t, i));
    es_put_array_end(b);
}

static void put_node(struct es_buffer *b, const struct esdb_trace_node *n) {
    es_put_object(b, NULL);
    es_put_text(b, "event_id", n->event_id);
    es_put_text(b, "event_type", n->event_type);
    es_put_text(b, "stream_id", n->stream_id);
    es_put_number(b, "version", n->version);
    es_put_number(b, "epoch_us", n->epoch_us);
    es_put_array(b, "positions");
    for (size_t i = 0; i < n->event_count; i++)
        es_put_number(b, NULL, n->positions[i]);
    es_put_array_end(b);
    es_put_end(b);
    cmd_draw_part(b);
}

static void put_edge(struct es_buffer *b, const char *from_key, struct esdb_text from, const char *to_key,
                     struct esdb_text to) {
    es_put_object(b, NULL);
    es_put_text(b, from_key, from);
    es_put_text(b, to_key, to);
    es_put_end(b);
    cmd_draw_part(b);
}

static void put_gaps(struct es_buffer *b, const esdb_trace *t, size_t gaps, const char *key, bool in_store) {
    es_put_array(b, key);
    for (size_t i = 0; i < gaps; i++) {
        const struct esdb_trace_gap *g = esdb_trace_get_gap(t, i);

        if (g->in_store == in_store)
            put_edge(b, "causation_id", g->causation_id, "effect", id_of(t, g->effect));
    }
    es_put_array_end(b);
}

static void put_cycle(struct es_buffer *b, const esdb_trace *t, bool is_cyclic) {
    size_t count = 0;
    const uint32_t *cycle = is_cyclic ? esdb_trace_get_order(t, &count) : NULL;

    es_put_array(b, "cycle");
    for (size_t i = 0; i < count; i++)
        es_put_text(b, NULL, id_of(t, cycle[i]));
    es_put_array_end(b);
}

void cmd_draw_json(esdb_trace *t) {
    struct es_buffer *b = cmd_record();
    struct esdb_trace_info info;

    esdb_trace_get_info(t, &info);
    put_roots(b, t, info.nodes);
    es_put_array(b, "nodes");
    for (size_t i = 0; i < info.nodes; i++)
        put_node(b, esdb_trace_get_node(t, i));
    es_put_array_end(b);
    es_put_array(b, "edges");
    for (size_t i = 0; i < info.nodes; i++) {
        const struct esdb_trace_node *n = esdb_trace_get_node(t, i);

        for (size_t k = 0; k < n->effect_count; k++)
            put_edge(b, "from", n->event_id, "to", id_of(t, n->effects[k]));
    }
    es_put_array_end(b);
    put_gaps(b, t, info.gaps, "missing", false);
    put_gaps(b, t, info.gaps, "outside", true);
    put_cycle(b, t, info.is_cyclic);
    cmd_print_record(b);
}

/* ---- Graphviz ---- */

/* Text inside a quoted string: makes control characters visible, then escapes '"' and '\'. */
static void put_quoted(struct cmd_out *out, struct esdb_text text, bool is_label) {
    char shown[4 * TEXT_MAX];
    size_t len = cmd_make_visible(text.at, text.len < TEXT_MAX ? text.len : TEXT_MAX, "", shown);

    for (size_t i = 0; i < len; i++) {
        if (shown[i] == '"' || shown[i] == '\\')
            cmd_out_add(out, "\\", 1);
        cmd_out_add(out, &shown[i], 1);
        if (shown[i] == '&' && is_label) /* Graphviz would decode &lt; and &#65; */
            cmd_out_text(out, "amp;");
    }
}

static void put_dot_id(struct cmd_out *out, struct esdb_text id) {
    cmd_out_text(out, "\"");
    put_quoted(out, id, false);
    cmd_out_text(out, "\"");
}

static void put_dot_edge(struct cmd_out *out, struct esdb_text from, struct esdb_text to, const char *attributes) {
    cmd_out_text(out, "    ");
    put_dot_id(out, from);
    cmd_out_text(out, " -> ");
    put_dot_id(out, to);
    cmd_out_text(out, attributes);
    cmd_out_text(out, ";\n");
}

void cmd_draw_dot(struct cmd_out *out, esdb_trace *t, struct esdb_text name) {
    struct esdb_trace_info info;

    esdb_trace_get_info(t, &info);
    cmd_out_text(out, "digraph ");
    put_dot_id(out, name);
    cmd_out_text(out, " {\n    node [shape=box];\n");
    for (size_t i = 0; i < info.nodes; i++) {
        const struct esdb_trace_node *n = esdb_trace_get_node(t, i);

        cmd_out_text(out, "    ");
        put_dot_id(out, n->event_id);
        cmd_out_text(out, " [label=\"");
        put_quoted(out, n->event_type, true);
        cmd_out_text(out, "\\n");
        put_quoted(out, n->stream_id, true);
        cmd_out_printf(out, "@%llu\"];\n", (unsigned long long)n->version);
    }
    for (size_t i = 0; i < info.gaps; i++) {
        const struct esdb_trace_gap *g = esdb_trace_get_gap(t, i);

        cmd_out_text(out, "    ");
        put_dot_id(out, g->causation_id);
        cmd_out_text(out, " [style=dashed, label=\"");
        put_quoted(out, g->causation_id, true);
        cmd_out_printf(out, "\\n%s\"];\n", g->in_store ? "not of this correlation" : "not in the store");
    }
    for (size_t i = 0; i < info.nodes; i++) {
        const struct esdb_trace_node *n = esdb_trace_get_node(t, i);

        for (size_t k = 0; k < n->effect_count; k++)
            put_dot_edge(out, n->event_id, id_of(t, n->effects[k]), "");
    }
    for (size_t i = 0; i < info.gaps; i++) {
        const struct esdb_trace_gap *g = esdb_trace_get_gap(t, i);

        put_dot_edge(out, g->causation_id, id_of(t, g->effect), " [style=dashed]");
    }
    cmd_out_text(out, "}\n");
}

/* ---- trees ---- */

#define LEVELS_SHOWN 40u /* for deeper lines, only the last levels are drawn, at four columns each */

struct lines {
    const char *pass, *none, *branch, *last, *skipped;
};
static const struct lines unicode_lines = {"\u2502   ", "    ", "\u251c\u2500\u2500 ", "\u2514\u2500\u2500 ", "\u22ef"};
static const struct lines ascii_lines = {"|   ", "    ", "|-- ", "`-- ", "..."};

/* A node on the path from the root to the current node. */
struct level {
    uint32_t node;
    size_t next; /* of its effects */
};

struct tree {
    struct cmd_out *out;
    const esdb_trace *t;
    struct esdb_trace_info info;
    const struct lines *lines;
    struct level *way;
    size_t depth;
    unsigned char *drawn; /* one for each node: NOT_DRAWN ... */
};
enum { NOT_DRAWN, ON_THE_WAY, DRAWN };

static bool is_last(const struct tree *r, size_t level) {
    const struct level *l = &r->way[level];

    return l->next == esdb_trace_get_node(r->t, l->node)->effect_count;
}

static void put_indent(const struct tree *r) {
    size_t first = 0;

    if (r->depth == 0)
        return;
    if (r->depth > LEVELS_SHOWN) {
        first = r->depth - LEVELS_SHOWN;
        cmd_out_printf(r->out, "%s(%zu) ", r->lines->skipped, first);
    }
    for (size_t i = first; i + 1 < r->depth; i++)
        cmd_out_text(r->out, is_last(r, i) ? r->lines->none : r->lines->pass);
    cmd_out_text(r->out, is_last(r, r->depth - 1) ? r->lines->last : r->lines->branch);
}

/* Prints notes on causes that are not in the tree. */
static void put_node_gaps(const struct tree *r, uint32_t node) {
    size_t low = 0, high = r->info.gaps;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (esdb_trace_get_gap(r->t, middle)->effect < node)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < r->info.gaps && esdb_trace_get_gap(r->t, low)->effect == node; low++) {
        const struct esdb_trace_gap *g = esdb_trace_get_gap(r->t, low);

        cmd_out_color(r->out, g->in_store ? CMD_DIM : CMD_WARN);
        cmd_out_text(r->out, "  (cause ");
        put_visible(r->out, g->causation_id);
        cmd_out_text(r->out, g->in_store ? " is not of this correlation)" : " is not in the store)");
        cmd_out_color(r->out, CMD_PLAIN);
    }
}

static void put_line(const struct tree *r, uint32_t node, const char *remark) {
    const struct esdb_trace_node *n = esdb_trace_get_node(r->t, node);

    put_indent(r);
    cmd_out_color(r->out, CMD_KEY);
    put_visible(r->out, n->event_type);
    cmd_out_color(r->out, CMD_PLAIN);
    cmd_out_text(r->out, "  ");
    put_visible(r->out, n->stream_id);
    cmd_out_printf(r->out, "@%llu  ", (unsigned long long)n->version);
    put_visible(r->out, n->event_id);
    if (n->event_count > 1)
        cmd_out_printf(r->out, "  (%zu events)", n->event_count);
    put_node_gaps(r, node);
    cmd_out_text(r->out, remark);
    cmd_out_text(r->out, "\n");
}

static void enter(struct tree *r, uint32_t node) {
    put_line(r, node, "");
    r->drawn[node] = ON_THE_WAY;
    r->way[r->depth++] = (struct level){node, 0};
}

/* Prints the tree below `root`, without recursion, since chains can be long. */
static void draw(struct tree *r, uint32_t root) {
    enter(r, root);
    while (r->depth > 0) {
        struct level *l = &r->way[r->depth - 1];
        const struct esdb_trace_node *n = esdb_trace_get_node(r->t, l->node);
        uint32_t effect;

        if (l->next == n->effect_count) {
            r->drawn[l->node] = DRAWN;
            r->depth--;
            continue;
        }
        effect = n->effects[l->next++];
        if (r->drawn[effect] == NOT_DRAWN)
            enter(r, effect);
        else
            put_line(r, effect, r->drawn[effect] == DRAWN ? "  (shown above)" : "  (cycle)");
    }
}

void cmd_draw_tree(struct cmd_out *out, esdb_trace *t) {
    struct tree r = {.out = out, .t = t, .lines = cmd_locale_is_utf8() ? &unicode_lines : &ascii_lines};

    esdb_trace_get_info(t, &r.info);
    r.way = cmd_alloc((r.info.nodes + 1) * sizeof *r.way);
    r.drawn = cmd_alloc(r.info.nodes + 1);
    for (uint32_t i = 0; i < r.info.nodes; i++)
        if (esdb_trace_get_node(t, i)->cause_count == 0)
            draw(&r, i);
    /* The remaining nodes are only reachable from cycles. */
    for (uint32_t i = 0; i < r.info.nodes; i++)
        if (r.drawn[i] == NOT_DRAWN)
            draw(&r, i);
    free(r.way);
    free(r.drawn);
}

/* ---- counts ---- */

void cmd_draw_stats(struct cmd_out *out, esdb_trace *t, bool json) {
    struct esdb_trace_info s;

    esdb_trace_get_info(t, &s);

    const struct {
        const char *name;
        size_t count;
    } counts[] = {{"nodes", s.nodes},
                  {"events", s.events},
                  {"edges", s.edges},
                  {"roots", s.roots},
                  {"leaves", s.leaves},
                  {"missing", s.missing},
                  {"outside", s.gaps - s.missing}};
    char cycle[800] = "none";

    if (json) {
        struct es_buffer *b = cmd_record();

        for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
            es_put_number(b, counts[i].name, counts[i].count);
        es_put_number_or_null(b, "depth", !s.is_cyclic, s.depth);
        put_cycle(b, t, s.is_cyclic);
        cmd_print_record(b);
        return;
    }
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
        cmd_out_printf(out, "%-8s %zu\n", counts[i].name, counts[i].count);
    if (s.is_cyclic) {
        cmd_draw_cycle(t, cycle, sizeof cycle);
        cmd_out_text(out, "depth    -\ncycle    ");
    } else {
        cmd_out_printf(out, "depth    %zu\ncycle    ", (size_t)s.depth);
    }
    put_visible(out, fmt_text(cycle));
    cmd_out_text(out, "\n");
}
