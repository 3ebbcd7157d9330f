/* plan.c: turns the conditions of a statement into ranges, names and patterns.
 *
 * SQLite asks for a plan when it prepares a statement, and passes the values when it runs it. In between it keeps the
 * plan as a string, with a step of two characters for each value: 'a' plus the column, and an enum comparison. In
 * esdb_events, for example, "k=a>" stands for the path of the store and a lower bound of the position.
 *
 * GLOB 'a*' is used through the range that SQLite derives from it, 'a' <= x < 'b'. The operator itself is not safe: SQLite
 * also offers it from the ON clause of a LEFT JOIN to the left table, whose rows must all be kept. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "bindings/sqlite/table.h"

enum comparison { NONE, EQUAL = '=', IN = ':', ABOVE = '>', FROM = '[', BELOW = '<', UP_TO = ']' };

#define STEP_LEN 2
#define SPLITS_OR_SINCE 3047000 /* older versions of SQLite ask about the sides of an OR without the arguments */

/* These are guesses, from which SQLite chooses the order of joins. */
#define ROWS 1e7        /* of any table */
#define RANGE_SHARE 0.5 /* of the rows that are within a range */
#define START_COST 10   /* of a round, in rows */

/* ---- making a plan ---- */

static enum comparison comparison_of_operator(int op) {
    switch (op) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
    case SQLITE_INDEX_CONSTRAINT_IS:
        return EQUAL;
    case SQLITE_INDEX_CONSTRAINT_GT:
        return ABOVE;
    case SQLITE_INDEX_CONSTRAINT_GE:
        return FROM;
    case SQLITE_INDEX_CONSTRAINT_LT:
        return BELOW;
    case SQLITE_INDEX_CONSTRAINT_LE:
        return UP_TO;
    default:
        return NONE;
    }
}

/* Returns how condition i can narrow a column, or NONE. */
static enum comparison comparison_of(sqlite3_index_info *info, int i, int column, const struct sql_key *key) {
    const struct sqlite3_index_constraint *condition = &info->aConstraint[i];
    if (condition->iColumn != column || !condition->usable)
        return NONE;
    const enum comparison how = comparison_of_operator(condition->op);
    const bool is_list = sqlite3_vtab_in(info, i, -1);
    if (key->kind == SQL_NUMBER) {
        /* A list of numbers takes a read for each, which only pays if reads can seek. */
        if (how == EQUAL && is_list && !key->ascends)
            return NONE;
        return how;
    }
    if (sqlite3_stricmp(sqlite3_vtab_collation(info, i), "BINARY") != 0)
        return NONE;
    return is_list ? IN : how;
}

/* Adds condition i to the plan, which has room for each condition once. */
static void use(sqlite3_index_info *info, int i, enum comparison how) {
    const int steps = (int)strlen(info->idxStr) / STEP_LEN;
    assert(how != NONE && steps < info->nConstraint);
    char *step = info->idxStr + steps * STEP_LEN;
    step[0] = (char)('a' + info->aConstraint[i].iColumn);
    step[1] = (char)how;
    step[STEP_LEN] = '\0';
    info->aConstraintUsage[i].argvIndex = steps + 1;
    sqlite3_vtab_in(info, i, how == IN);
}

/* Uses all conditions on a number. Returns the share of the work that is left. */
static double plan_number(sqlite3_index_info *info, int column, const struct sql_key *key) {
    bool has_value = false;
    bool has_bound = false;
    for (int i = 0; i < info->nConstraint; i++) {
        const enum comparison how = comparison_of(info, i, column, key);
        if (how == NONE)
            continue;
        use(info, i, how);
        if (how == EQUAL)
            has_value = true;
        else
            has_bound = true;
    }
    if (has_value)
        return key->share;
    return has_bound ? RANGE_SHARE : 1;
}

/* Uses the best condition on a text: a value, or else a list, or else a range. Returns the share likewise. */
static double plan_text(sqlite3_index_info *info, int column, const struct sql_key *key) {
    int equal = -1, list = -1, from = -1, below = -1;
    for (int i = 0; i < info->nConstraint; i++) {
        const enum comparison how = comparison_of(info, i, column, key);
        if (how == EQUAL)
            equal = i;
        else if (how == IN && list < 0)
            list = i;
        else if (how == FROM)
            from = i;
        else if (how == BELOW)
            below = i;
    }
    if (equal >= 0) {
        use(info, equal, EQUAL);
        return key->share;
    }
    if (list >= 0) {
        use(info, list, IN);
        return key->share;
    }
    if (key->kind == SQL_PATTERN && from >= 0 && below >= 0) {
        use(info, from, FROM);
        use(info, below, BELOW);
        return RANGE_SHARE;
    }
    return 1;
}

struct estimate {
    double rows;
    int points; /* a cruder measure of the same: two for each key whose value is known, and one for each range */
};

static struct estimate plan_keys(const struct sql_table *t, sqlite3_index_info *info) {
    struct estimate e = {.rows = ROWS};
    for (int column = 0; column < SQL_KEYS_MAX && t->keys[column].kind != SQL_NO_KEY; column++) {
        const struct sql_key *key = &t->keys[column];
        const double share = key->kind == SQL_NUMBER ? plan_number(info, column, key) : plan_text(info, column, key);
        e.rows *= share;
        if (share < 1)
            e.points += share < RANGE_SHARE ? 2 : 1;
    }
    return e;
}

/* Recent versions of SQLite can read each side of an OR by itself. They then test the arguments again, as "column = value", which
 * drops every row if the value is NULL. A table cannot refuse that plan, so it must make it the dearer one: with these estimates,
 * any two reads cost more than one full scan. Better plans still rank first, since SQLite keeps four bits of an estimate. */
static double rows_that_keep_or_whole(struct estimate e) {
    enum { POINTS_MAX = 4, UNIT = 1 << 20 };
    /* The first key counts most, so that a join prefers one key on each side to two keys on one side. */
    static const int by_points[POINTS_MAX + 1] = {15, 12, 10, 9, 8};
    assert(2 * by_points[POINTS_MAX] > by_points[0]);
    return (double)by_points[MIN(e.points, POINTS_MAX)] * UNIT;
}

static bool may_be_null(sqlite3_index_info *info, int i) {
    sqlite3_value *value;
    return sqlite3_vtab_rhs_value(info, i, &value) != SQLITE_OK || sqlite3_value_type(value) == SQLITE_NULL;
}

/* SQLite offers the arguments as conditions on the hidden columns. Notes in `has` which of them are given, and returns whether
 * an optional one may be NULL. */
static bool plan_arguments(const struct sql_table *t, sqlite3_index_info *info, bool has[SQL_ARGUMENTS_MAX]) {
    bool has_null = false;
    for (int i = 0; i < info->nConstraint; i++) {
        const int column = info->aConstraint[i].iColumn;
        if (column < t->column_count || info->aConstraint[i].op != SQLITE_INDEX_CONSTRAINT_EQ)
            continue;
        const enum sql_argument argument = sql_argument_of(t, column);
        if (has[argument])
            continue;
        use(info, i, EQUAL);
        info->aConstraintUsage[i].omit = true;
        has[argument] = true;
        has_null |= argument != SQL_STORE && may_be_null(info, i);
    }
    return has_null;
}

/* Returns whether the statement names one stream. Any value but a literal text may turn out to be a number, which can equal
 * several names; see narrow_text(). */
static bool names_one_stream(const struct sql_table *t, sqlite3_index_info *info) {
    for (int i = 0; i < info->nConstraint; i++) {
        const int column = info->aConstraint[i].iColumn;
        sqlite3_value *value;
        if (column >= 0 && column < SQL_KEYS_MAX && t->keys[column].is_stream &&
            comparison_of(info, i, column, &t->keys[column]) == EQUAL &&
            sqlite3_vtab_rhs_value(info, i, &value) == SQLITE_OK && sqlite3_value_type(value) == SQLITE_TEXT)
            return true;
    }
    return false;
}

static bool column_ascends(const struct sql_table *t, sqlite3_index_info *info, int column) {
    if (column >= SQL_KEYS_MAX)
        return false;
    return t->keys[column].ascends || (t->keys[column].ascends_in_stream && names_one_stream(t, info));
}

/* Returns whether the table can give its rows in the order that the statement asks for. */
static bool is_ordered(const struct sql_table *t, sqlite3_index_info *info, bool can_reverse) {
    if (info->nOrderBy == 0)
        return false;
    for (int i = 0; i < info->nOrderBy; i++) {
        const struct sqlite3_index_orderby by = info->aOrderBy[i];
        if (!column_ascends(t, info, by.iColumn) || by.desc != info->aOrderBy[0].desc)
            return false;
    }
    return can_reverse || !info->aOrderBy[0].desc;
}

/* A statement that gives options has to give `since` too, usually as an empty literal. */
static bool may_have_since(const struct sql_table *t, sqlite3_index_info *info) {
    for (int i = 0; i < info->nConstraint; i++) {
        const int column = info->aConstraint[i].iColumn;
        sqlite3_value *value;
        if (column >= t->column_count && sql_argument_of(t, column) == SQL_SINCE &&
            (sqlite3_vtab_rhs_value(info, i, &value) != SQLITE_OK || sqlite3_value_bytes(value) > 0))
            return true;
    }
    return false;
}

int sql_plan(const struct sql_table *t, sqlite3_index_info *info) {
    for (int i = 0; i < info->nConstraint; i++)
        if (info->aConstraint[i].iColumn >= t->column_count && !info->aConstraint[i].usable)
            return SQLITE_CONSTRAINT; /* an argument comes from a table that must be read first */

    info->idxStr = sqlite3_malloc(STEP_LEN * info->nConstraint + 1);
    if (!info->idxStr)
        return SQLITE_NOMEM;
    info->idxStr[0] = '\0';
    info->needToFreeIdxStr = true;

    bool has[SQL_ARGUMENTS_MAX] = {0};
    const bool may_have_null = plan_arguments(t, info, has);
    const struct estimate estimate = plan_keys(t, info);
    const bool keeps_or_whole = may_have_null && sqlite3_libversion_number() >= SPLITS_OR_SINCE;
    const double rows = keeps_or_whole ? rows_that_keep_or_whole(estimate) : estimate.rows;
    info->estimatedRows = (sqlite3_int64)rows + 1;
    if (has[SQL_STORE]) /* otherwise the cost stays huge: SQLite also asks about each side of an OR, without arguments */
        info->estimatedCost = rows + START_COST;

    const bool can_reverse = !may_have_since(t, info);
    info->orderByConsumed = is_ordered(t, info, can_reverse);
    info->idxNum = info->orderByConsumed && info->aOrderBy[0].desc; /* becomes the cursor's is_reversed */
    return SQLITE_OK;
}

/* ---- applying a plan ---- */

static void want_any(struct sql_wanted *w) {
    for (size_t i = 0; i < w->count; i++)
        free((char *)w->texts[i].at);
    free(w->texts);
    *w = (struct sql_wanted){.to = UINT64_MAX};
}

/* Asking for the numeric type converts the value, as comparing it with the column does too. It must not be a copy from
 * sqlite3_value_dup(), which lacks the connection that SQLite 3.53 uses there. */
static void narrow_number(struct sql_cursor *c, struct sql_wanted *w, enum comparison how, sqlite3_value *value) {
    const int type = sqlite3_value_numeric_type(value);
    const bool is_above_all_numbers = type == SQLITE_TEXT || type == SQLITE_BLOB; /* in SQLite's order */
    const int64_t n = is_above_all_numbers ? INT64_MAX : sqlite3_value_int64(value);

    /* Only an integer can be left out of the range itself: of x < 3.5, n is 3, which matches. */
    const bool excludes_n = type == SQLITE_INTEGER && (how == ABOVE || how == BELOW);
    const int margin = excludes_n ? 1 : 0;
    const bool is_lower_bound = how == EQUAL || how == ABOVE || how == FROM;
    const bool is_upper_bound = how == EQUAL || how == BELOW || how == UP_TO;
    assert(is_lower_bound || is_upper_bound);
    if (is_lower_bound && n >= 0)
        w->from = MAX(w->from, (uint64_t)n + margin);
    if (is_upper_bound && n >= margin)
        w->to = MIN(w->to, (uint64_t)n - margin);

    const bool wants_negative = is_upper_bound && n < margin;
    if (type == SQLITE_NULL || wants_negative || w->from > w->to)
        c->wants_nothing = true;
}

/* Returns whether the texts from a, and below b, are those that begin with a. */
static bool is_prefix(sqlite3_value *a, sqlite3_value *b) {
    if (sqlite3_value_type(a) != SQLITE_TEXT || sqlite3_value_type(b) != SQLITE_TEXT)
        return false;
    const unsigned char *from = sqlite3_value_text(a);
    const unsigned char *below = sqlite3_value_text(b);
    const int len = sqlite3_value_bytes(a);
    if (!from || !below || len == 0 || sqlite3_value_bytes(b) != len)
        return false;
    const size_t last = (size_t)len - 1;
    return memcmp(from, below, last) == 0 && below[last] == from[last] + 1;
}

/* Adds a name, or a pattern that matches only this text or, with FROM, all that begin with it. */
static int add_text(struct sql_wanted *w, const struct sql_key *key, enum comparison how, sqlite3_value *value) {
    const char *text = (const char *)sqlite3_value_text(value);
    if (!text)
        return SQLITE_NOMEM;
    struct esdb_text *texts = reallocarray(w->texts, w->count + 1, sizeof *texts);
    if (!texts)
        return SQLITE_NOMEM;
    w->texts = texts;

    const size_t len = (size_t)sqlite3_value_bytes(value);
    char *copy = malloc(2 * len + 1); /* a backslash for each byte, and a star */
    if (!copy)
        return SQLITE_NOMEM;
    size_t n = 0;
    for (size_t i = 0; i < len; i++) {
        if (key->kind == SQL_PATTERN && strchr("\\*?", text[i]))
            copy[n++] = '\\';
        copy[n++] = text[i];
    }
    if (how == FROM)
        copy[n++] = '*';
    texts[w->count++] = (struct esdb_text){.at = copy, .len = n};
    return SQLITE_OK;
}

/* Only text narrows: the 7 of an INTEGER column also equals the names '07' and '7.0'. */
static int narrow_text(struct sql_cursor *c, int column, enum comparison how, sqlite3_value *given) {
    struct sql_wanted *w = &c->wanted[column];
    sqlite3_value *value = given;
    int rc = SQLITE_OK;
    if (how == IN)
        rc = sqlite3_vtab_in_first(given, &value);
    while (rc == SQLITE_OK) {
        if (sqlite3_value_type(value) == SQLITE_TEXT) {
            rc = add_text(w, &c->table->keys[column], how, value);
        } else if (sqlite3_value_type(value) != SQLITE_NULL) {
            want_any(w);
            return SQLITE_OK;
        }
        if (rc != SQLITE_OK || how != IN)
            break;
        rc = sqlite3_vtab_in_next(given, &value);
    }
    if (w->count == 0)
        c->wants_nothing = true;
    return rc == SQLITE_DONE ? SQLITE_OK : rc;
}

static int keep_argument(char **out, sqlite3_value *value) {
    assert(!*out);
    const char *text = (const char *)sqlite3_value_text(value);
    if (!text)
        return sqlite3_value_type(value) == SQLITE_NULL ? SQLITE_OK : SQLITE_NOMEM;
    const bool contains_nul = strlen(text) != (size_t)sqlite3_value_bytes(value);
    if (contains_nul)
        return SQLITE_MISMATCH;
    *out = strdup(text);
    return *out ? SQLITE_OK : SQLITE_NOMEM;
}

/* `values` begins with the value of this step. */
static int apply_step(struct sql_cursor *c, const char *step, sqlite3_value **values) {
    const int column = step[0] - 'a';
    const enum comparison how = (enum comparison)step[1];
    if (column >= c->table->column_count)
        return keep_argument(&c->arguments[sql_argument_of(c->table, column)], values[0]);

    assert(column < SQL_KEYS_MAX);
    if (c->table->keys[column].kind == SQL_NUMBER) {
        narrow_number(c, &c->wanted[column], how, values[0]);
        return SQLITE_OK;
    }

    /* A range of texts has two steps. The first deals with both, and narrows only if they describe a prefix. */
    if (how == BELOW)
        return SQLITE_OK;
    if (how == FROM) {
        assert(step[STEP_LEN + 1] == BELOW);
        if (!is_prefix(values[0], values[1]))
            return SQLITE_OK;
    }
    return narrow_text(c, column, how, values[0]);
}

int sql_plan_apply(struct sql_cursor *c, const char *plan, int count, sqlite3_value **values) {
    int rc = SQLITE_OK;
    for (int i = 0; rc == SQLITE_OK && i < count; i++)
        rc = apply_step(c, &plan[i * STEP_LEN], &values[i]);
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
