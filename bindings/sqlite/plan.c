/* plan.c: turns the conditions of a statement into ranges, names and patterns.
 *
 * A plan has two characters for each value that SQLite will pass: 'a' plus the column, and an enum comparison.
 *
 * GLOB 'a*' is used through the range that SQLite derives from it, 'a' <= x < 'b'. The operator itself is not safe: SQLite
 * also offers it from the ON clause of a LEFT JOIN to the left table, whose rows must all be kept. */
#include <stdlib.h>
#include <string.h>

#include "bindings/sqlite/table.h"

enum comparison { NONE, EQUAL = '=', IN = ':', ABOVE = '>', FROM = '[', BELOW = '<', UP_TO = ']' };

#define OP(name) SQLITE_INDEX_CONSTRAINT_##name
#define ROWS 1e7 /* assumed of any table */

static enum comparison comparison_of(const struct sql_key *key, sqlite3_index_info *info, int i) {
    static const enum comparison bounds[256] = {[OP(GT)] = ABOVE, [OP(GE)] = FROM, [OP(LT)] = BELOW, [OP(LE)] = UP_TO};
    int op = info->aConstraint[i].op;
    bool is_equal = op == OP(EQ) || op == OP(IS), is_list = sqlite3_vtab_in(info, i, -1);
    if (key->kind == SQL_NUMBER) /* a list of numbers takes a read for each, which only pays if reads can seek */
        return is_equal && (key->ascends || !is_list) ? EQUAL : bounds[op];
    if (sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") != 0)
        return NONE;
    if (is_list)
        return IN;
    return is_equal ? EQUAL : bounds[op];
}

static void use(sqlite3_index_info *info, int i, enum comparison how) {
    size_t len = strlen(info->idxStr);
    sqlite3_snprintf(3, info->idxStr + len, "%c%c", 'a' + info->aConstraint[i].iColumn, how);
    info->aConstraintUsage[i].argvIndex = (int)len / 2 + 1;
    sqlite3_vtab_in(info, i, how == IN);
}

/* Uses all conditions on a number, or the best one on a text. Returns the share of the work that is left. */
static double plan_key(sqlite3_index_info *info, int column, const struct sql_key *key) {
    int equal = -1, from = -1, below = -1;
    size_t before = strlen(info->idxStr);
    for (int i = 0; i < info->nConstraint; i++) {
        bool applies = info->aConstraint[i].iColumn == column && info->aConstraint[i].usable;
        enum comparison how = applies ? comparison_of(key, info, i) : NONE;
        if (how != NONE && key->kind == SQL_NUMBER)
            use(info, i, how);
        equal = how == EQUAL || (how == IN && equal < 0) ? i : equal;
        from = how == FROM ? i : from;
        below = how == BELOW ? i : below;
    }
    if (key->kind != SQL_NUMBER && equal >= 0) {
        use(info, equal, comparison_of(key, info, equal));
    } else if (key->kind == SQL_PATTERN && from >= 0 && below >= 0) {
        use(info, from, FROM);
        use(info, below, BELOW);
    }
    double share = equal >= 0 ? key->share : 0.5;
    return info->idxStr[before] ? share : 1;
}

static bool is_ordered(const struct sql_table *t, const sqlite3_index_info *info, bool can_reverse) {
    for (int i = 0; i < info->nOrderBy; i++) {
        struct sqlite3_index_orderby by = info->aOrderBy[i];
        if (by.iColumn >= SQL_KEYS_MAX || !t->keys[by.iColumn].ascends || by.desc != info->aOrderBy[0].desc)
            return false;
    }
    return info->nOrderBy > 0 && (can_reverse || !info->aOrderBy[0].desc);
}

int sql_plan(const struct sql_table *t, sqlite3_index_info *info) {
    bool has[SQL_ARGUMENTS_MAX] = {0};
    for (int i = 0; i < info->nConstraint; i++)
        if (info->aConstraint[i].iColumn >= t->column_count && !info->aConstraint[i].usable)
            return SQLITE_CONSTRAINT; /* an argument comes from a table that must be read first */
    info->idxStr = sqlite3_malloc(2 * info->nConstraint + 1);
    if (!info->idxStr)
        return SQLITE_NOMEM;
    info->idxStr[0] = '\0';
    for (int i = 0; i < info->nConstraint; i++) {
        int a = info->aConstraint[i].iColumn - t->column_count;
        if (a >= 0 && !has[a] && info->aConstraint[i].op == OP(EQ)) {
            use(info, i, EQUAL);
            info->aConstraintUsage[i].omit = true;
            has[a] = true;
        }
    }
    double rows = ROWS;
    for (int column = 0; column < SQL_KEYS_MAX && t->keys[column].kind != SQL_NO_KEY; column++)
        rows *= plan_key(info, column, &t->keys[column]);
    info->needToFreeIdxStr = true;
    info->estimatedRows = (sqlite3_int64)rows + 1;
    if (has[SQL_STORE]) /* otherwise the cost stays huge: SQLite also asks about each side of an OR, without arguments */
        info->estimatedCost = rows + 10;
    info->orderByConsumed = is_ordered(t, info, !has[SQL_SINCE]);
    info->idxNum = info->orderByConsumed && info->aOrderBy[0].desc;
    return SQLITE_OK;
}

static void want_any(struct sql_wanted *w) {
    for (size_t i = 0; i < w->count; i++)
        free((char *)w->texts[i].at);
    free(w->texts);
    *w = (struct sql_wanted){.to = UINT64_MAX};
}

static int narrow_number(struct sql_cursor *c, struct sql_wanted *w, enum comparison how, sqlite3_value *given) {
    sqlite3_value *value = sqlite3_value_dup(given); /* asking for its numeric type converts it */
    if (!value)
        return SQLITE_NOMEM;
    int type = sqlite3_value_numeric_type(value);
    int64_t n = type == SQLITE_TEXT || type == SQLITE_BLOB ? INT64_MAX : sqlite3_value_int64(value);
    sqlite3_value_free(value);
    bool is_lower = how != BELOW && how != UP_TO, is_upper = how != ABOVE && how != FROM;
    int excluded = type == SQLITE_INTEGER && (how == ABOVE || how == BELOW);
    if (is_lower && n >= 0 && (uint64_t)n + excluded > w->from)
        w->from = (uint64_t)n + excluded;
    if (is_upper && n >= excluded && (uint64_t)n - excluded < w->to)
        w->to = (uint64_t)n - excluded;
    c->wants_nothing |= type == SQLITE_NULL || (is_upper && n < excluded) || w->from > w->to;
    return SQLITE_OK;
}

/* Returns whether the texts from a, and below b, are those that begin with a. */
static bool is_prefix(sqlite3_value *a, sqlite3_value *b) {
    if (sqlite3_value_type(a) != SQLITE_TEXT || sqlite3_value_type(b) != SQLITE_TEXT)
        return false;
    const unsigned char *x = sqlite3_value_text(a), *y = sqlite3_value_text(b);
    int n = sqlite3_value_bytes(a) - 1;
    return x && y && n >= 0 && sqlite3_value_bytes(b) == n + 1 && memcmp(x, y, (size_t)n) == 0 && y[n] == x[n] + 1;
}

static int add_text(struct sql_wanted *w, const struct sql_key *key, enum comparison how, sqlite3_value *value) {
    const char *text = (const char *)sqlite3_value_text(value);
    struct esdb_text *texts = text ? reallocarray(w->texts, w->count + 1, sizeof *texts) : NULL;
    if (!texts)
        return SQLITE_NOMEM;
    w->texts = texts;
    size_t len = (size_t)sqlite3_value_bytes(value), n = 0;
    char *copy = malloc(2 * len + 1);
    if (!copy)
        return SQLITE_NOMEM;
    for (size_t i = 0; i < len; i++) {
        if (key->kind == SQL_PATTERN && strchr("\\*?", text[i]))
            copy[n++] = '\\';
        copy[n++] = text[i];
    }
    if (how == FROM)
        copy[n++] = '*';
    texts[w->count++] = (struct esdb_text){copy, n};
    return SQLITE_OK;
}

/* Only text narrows: the 7 of an INTEGER column also equals the names '07' and '7.0'. */
static int narrow_text(struct sql_cursor *c, int column, enum comparison how, sqlite3_value *given) {
    struct sql_wanted *w = &c->wanted[column];
    sqlite3_value *value = given;
    int rc = how == IN ? sqlite3_vtab_in_first(given, &value) : SQLITE_OK;
    while (rc == SQLITE_OK) {
        if (sqlite3_value_type(value) == SQLITE_TEXT) {
            rc = add_text(w, &c->table->keys[column], how, value);
        } else if (sqlite3_value_type(value) != SQLITE_NULL) {
            want_any(w);
            return SQLITE_OK;
        }
        if (rc == SQLITE_OK)
            rc = how == IN ? sqlite3_vtab_in_next(given, &value) : SQLITE_DONE;
    }
    c->wants_nothing |= w->count == 0;
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int keep_argument(char **out, sqlite3_value *value) {
    const char *text = (const char *)sqlite3_value_text(value);
    if (text && strlen(text) != (size_t)sqlite3_value_bytes(value))
        return SQLITE_MISMATCH;
    *out = text ? strdup(text) : NULL;
    return *out || sqlite3_value_type(value) == SQLITE_NULL ? SQLITE_OK : SQLITE_NOMEM;
}

int sql_plan_apply(struct sql_cursor *c, const char *plan, int count, sqlite3_value **values) {
    int rc = SQLITE_OK;
    for (int i = 0; rc == SQLITE_OK && i < count; i++, plan += 2) {
        int column = plan[0] - 'a';
        if (column >= c->table->column_count)
            rc = keep_argument(&c->arguments[column - c->table->column_count], values[i]);
        else if (c->table->keys[column].kind == SQL_NUMBER)
            rc = narrow_number(c, &c->wanted[column], plan[1], values[i]);
        else if (plan[1] == FROM ? is_prefix(values[i], values[i + 1]) : plan[1] != BELOW)
            rc = narrow_text(c, column, plan[1], values[i]);
    }
    return rc;
}

void sql_plan_clear(struct sql_cursor *c) {
    for (int column = 0; column < SQL_KEYS_MAX; column++)
        want_any(&c->wanted[column]);
    for (int a = 0; a < SQL_ARGUMENTS_MAX; a++) {
        free(c->arguments[a]);
        c->arguments[a] = NULL;
    }
    c->wants_nothing = false;
}
