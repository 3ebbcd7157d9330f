/* reads.c: follows a program with sets of places instead of values. The set of an expression has every place whose value the
 * expression may output unchanged. Literals, and values that are made from what was read whole, need no place in it. */
#include "libcore/filter/prune/reads.h"

#include "format/text/compare.h"
#include "libcore/filter/prune/builtins.h"

/* A function is followed anew at each call. These limits end that for recursive and for hostile programs. */
#define DEPTH_MAX 200u
#define STEPS_MAX 200000u
#define NAMES_MAX 256u

typedef uint64_t place_set; /* bit i stands for place[i] */
#define NOWHERE ((place_set)0)
#define THE_EVENT ((place_set)1)

/* A variable or a function that is in scope. */
struct name {
    const struct name *outer;
    struct esdb_text text;
    place_set places;                /* of a variable */
    const struct es_syntax *source;  /* of a variable that is bound without destructuring, or NULL */
    const struct es_syntax *body;    /* of a function; NULL: it is a variable */
    const struct es_syntax *heading; /* of a function; NULL: it is a parameter of one */
    const struct name *body_scope;
};

struct context {
    const struct name *scope;
    bool is_path; /* jq evaluates a path expression here */
};

struct analysis {
    struct es_reads *reads;
    struct name name[NAMES_MAX]; /* a stack */
    unsigned names, depth, steps;
    bool has_given_up;
};

static place_set follow(struct analysis *a, const struct es_syntax *node, place_set input, struct context c);

static place_set give_up(struct analysis *a) {
    a->has_given_up = true;
    return NOWHERE;
}

/* ---- places ---- */

static struct es_jq_place *take_place(struct analysis *a, place_set *set) {
    struct es_jq_place *place = &a->reads->place[__builtin_ctzll(*set)];
    *set &= *set - 1;
    return place;
}

static void read_all(struct analysis *a, place_set set) {
    while (set)
        take_place(a, &set)->reads_all = true;
}

static void read_keys(struct analysis *a, place_set set) {
    while (set)
        take_place(a, &set)->reads_keys = true;
}

/* Returns the place that a link of `parent` leads to, which is added if it is new. */
static place_set reach(struct analysis *a, struct es_jq_place *parent, struct es_jq_place **link,
                       struct esdb_text name) {
    struct es_reads *r = a->reads;
    if (!*link && r->count == ES_PLACES_MAX)
        parent->reads_all = true;
    if (parent->reads_all)
        return NOWHERE;
    if (!*link) {
        *link = &r->place[r->count++];
        (*link)->name = name;
    }
    return (place_set)1 << (*link - r->place);
}

static place_set member_of(struct analysis *a, place_set set, struct esdb_text name) {
    place_set members = NOWHERE;
    while (set) {
        struct es_jq_place *parent = take_place(a, &set), **link = &parent->members;
        while (*link && !fmt_text_equal((*link)->name, name))
            link = &(*link)->next;
        members |= reach(a, parent, link, name);
    }
    return members;
}

static place_set each_of(struct analysis *a, place_set set) {
    place_set elements = NOWHERE;
    while (set) {
        struct es_jq_place *parent = take_place(a, &set);
        elements |= reach(a, parent, &parent->each, fmt_text(NULL));
    }
    return elements;
}

/* ---- names ---- */

static void declare(struct analysis *a, struct context *c, struct name name) {
    if (a->names == NAMES_MAX || (name.body && es_builtin_is_implicit(name.text))) {
        give_up(a);
        return;
    }
    struct name *added = &a->name[a->names++];
    *added = name;
    added->outer = c->scope;
    if (name.heading) /* a function can call itself */
        added->body_scope = added;
    c->scope = added;
}

/* Looks for the name of a variable or a call, from `scope` outwards and up to `end`. */
static const struct name *look_up(const struct es_syntax *use, const struct name *scope, const struct name *end) {
    for (const struct name *n = scope; n != end; n = n->outer) {
        enum es_syntax_kind kind = n->body ? ES_SYNTAX_CALL : ES_SYNTAX_VARIABLE;
        unsigned parameters = n->heading ? n->heading->count : 0;
        if (kind == use->kind && parameters == use->count && fmt_text_equal(n->text, use->name))
            return n;
    }
    return NULL;
}

/* `outside` is the scope before the whole pattern. A variable that occurs twice in it may get either value. */
static void destructure(struct analysis *a, const struct es_syntax *pattern, place_set value, struct context *c,
                        const struct name *outside) {
    a->steps++;
    if (pattern->kind == ES_SYNTAX_VARIABLE) {
        const struct name *twin = look_up(pattern, c->scope, outside);
        declare(a, c, (struct name){.text = pattern->name, .places = twin ? value | twin->places : value});
    } else if (pattern->kind == ES_SYNTAX_MEMBER_PATTERN) {
        value = member_of(a, value, pattern->name);
    } else if (pattern->kind == ES_SYNTAX_ELEMENT_PATTERN) {
        value = each_of(a, value);
    } else if (pattern->kind == ES_SYNTAX_UNCLEAR) {
        give_up(a);
    }
    for (const struct es_syntax *part = pattern->first; part; part = part->next)
        destructure(a, part, value, c, outside);
}

/* Follows `source as pattern`, and returns the context in which its variables are known. */
static struct context bind(struct analysis *a, const struct es_syntax *source, place_set input, struct context c) {
    const struct es_syntax *pattern = source->next;
    place_set value = follow(a, source, input, c);
    if (pattern->kind == ES_SYNTAX_VARIABLE)
        declare(a, &c, (struct name){.text = pattern->name, .places = value, .source = source});
    else
        destructure(a, pattern, value, &c, c.scope);
    return c;
}

/* ---- expressions ---- */

/* Gives the same input to `first` and the parts after it. */
static place_set follow_each(struct analysis *a, const struct es_syntax *first, place_set input, struct context c) {
    place_set outputs = NOWHERE;
    for (const struct es_syntax *part = first; part; part = part->next)
        outputs |= follow(a, part, input, c);
    return outputs;
}

static place_set follow_pipe(struct analysis *a, const struct es_syntax *first, place_set input, struct context c) {
    for (const struct es_syntax *part = first; part; part = part->next)
        input = follow(a, part, input, c);
    return input;
}

/* The same as follow_each(), where anything may be done with the outputs. */
static place_set consume(struct analysis *a, const struct es_syntax *first, place_set input, struct context c) {
    read_all(a, follow_each(a, first, input, c));
    return NOWHERE;
}

/* Keys and conditions are ordinary expressions, also within a path expression. */
static struct context as_value(struct context c) {
    return (struct context){.scope = c.scope, .is_path = false};
}

static struct context as_path(struct context c) {
    return (struct context){.scope = c.scope, .is_path = true};
}

static place_set follow_variable(struct analysis *a, const struct es_syntax *node, struct context c) {
    const struct name *variable = look_up(node, c.scope, NULL);
    if (!variable) /* $ENV, $__loc__ or a named argument */
        return NOWHERE;
    if (c.is_path) /* the message "Invalid path expression" quotes the value */
        read_all(a, variable->places);
    return variable->places;
}

/* Looks through a variable and parentheses, in the hope of finding a literal. */
static const struct es_syntax *resolve(const struct es_syntax *node, struct context c) {
    const struct name *variable = node->kind == ES_SYNTAX_VARIABLE ? look_up(node, c.scope, NULL) : NULL;
    if (variable && variable->source)
        node = variable->source;
    if (es_syntax_traits[node->kind].flow == ES_FLOW_PASSES && node->count == 1)
        node = node->first;
    return node;
}

static place_set follow_index(struct analysis *a, const struct es_syntax *node, place_set input, struct context c) {
    place_set container = follow(a, node->first, input, c);
    const struct es_syntax *key = resolve(node->last, c);
    if (es_syntax_is_plain_string(key))
        return member_of(a, container, key->name);
    while (key->kind == ES_SYNTAX_NEGATE)
        key = key->first;
    if (key->kind == ES_SYNTAX_NUMBER)
        return each_of(a, container);
    read_all(a, container); /* a key that turns out to be an array is searched for in the container */
    return consume(a, node->last, input, as_value(c));
}

static place_set follow_if(struct analysis *a, const struct es_syntax *node, place_set input, struct context c) {
    place_set outputs = follow(a, node->last, input, c);
    for (const struct es_syntax *condition = node->first; condition != node->last; condition = condition->next->next) {
        follow(a, condition, input, as_value(c));
        outputs |= follow(a, condition->next, input, c);
    }
    return outputs;
}

/* Whatever goes into the loop's state is read whole, so one round tells all. */
static place_set follow_loop(struct analysis *a, const struct es_syntax *node, place_set input, struct context c) {
    const struct es_syntax *start = node->first->next->next;
    read_all(a, follow(a, start, input, c));
    return consume(a, start->next, NOWHERE, bind(a, node->first, input, c));
}

static place_set follow_builtin(struct analysis *a, const struct es_syntax *call, place_set input, struct context c) {
    switch (es_builtin_role(call->name, call->count)) {
    case ES_ROLE_READS_ALL:
        read_all(a, input);
        return consume(a, call->first, NOWHERE, c);
    case ES_ROLE_TAKES_PATHS:
        read_all(a, input);
        return consume(a, call->first, NOWHERE, as_path(c));
    case ES_ROLE_READS_TYPE:
        return consume(a, call->first, input, c);
    case ES_ROLE_READS_KEYS:
        read_keys(a, input);
        return consume(a, call->first, input, c);
    case ES_ROLE_READS_CLOCK:
        a->reads->is_pure = false;
        return NOWHERE;
    case ES_ROLE_SELECTS:
        follow_each(a, call->first, input, as_value(c));
        return input;
    case ES_ROLE_TAKES_ELEMENT:
        return each_of(a, input);
    case ES_ROLE_MAPS:
        return consume(a, call->first, each_of(a, input), c);
    case ES_ROLE_PIPES:
        return consume(a, call->last, follow(a, call->first, input, c), c);
    case ES_ROLE_UNKNOWN:
        break;
    }
    return give_up(a);
}

/* A parameter `$x` declares both the variable $x and the function x. */
static place_set follow_call(struct analysis *a, const struct es_syntax *call, place_set input, struct context c) {
    const struct name *function = look_up(call, c.scope, NULL);
    if (!function)
        return follow_builtin(a, call, input, c);
    struct context inside = {.scope = function->body_scope, .is_path = c.is_path};
    const struct es_syntax *parameter = function->heading ? function->heading->first : NULL;
    for (const struct es_syntax *argument = call->first; parameter; argument = argument->next) {
        const struct es_syntax same_name = {.kind = ES_SYNTAX_CALL, .name = parameter->name};
        if (a->has_given_up || look_up(&same_name, inside.scope, function->body_scope))
            return give_up(a);
        a->steps++;
        declare(a, &inside, (struct name){.text = parameter->name, .body = argument, .body_scope = c.scope});
        if (parameter->kind == ES_SYNTAX_VARIABLE)
            declare(a, &inside, (struct name){.text = parameter->name, .places = follow(a, argument, input, c)});
        parameter = parameter->next;
    }
    return follow(a, function->body, input, inside);
}

static place_set follow_by_flow(struct analysis *a, const struct es_syntax *node, place_set input, struct context c) {
    enum es_flow flow = es_syntax_traits[node->kind].flow;
    if (flow == ES_FLOW_SPECIAL)
        return give_up(a);
    place_set outputs = follow_each(a, node->first, input, c);
    if (flow == ES_FLOW_COMPUTES)
        read_all(a, outputs);
    return flow == ES_FLOW_PASSES ? outputs : NOWHERE;
}

static place_set follow_by_kind(struct analysis *a, const struct es_syntax *node, place_set input, struct context c) {
    const struct es_syntax *first = node->first;
    switch (node->kind) {
    case ES_SYNTAX_INPUT:
        return input;
    case ES_SYNTAX_VARIABLE:
        return follow_variable(a, node, c);
    case ES_SYNTAX_INDEX:
        return follow_index(a, node, input, c);
    case ES_SYNTAX_ITERATE:
        return each_of(a, follow(a, first, input, c));
    case ES_SYNTAX_PIPE:
        return follow_pipe(a, first, input, c);
    case ES_SYNTAX_ASSIGN:
        read_all(a, input);
        follow(a, first, NOWHERE, as_path(c));
        return consume(a, first->next, NOWHERE, c);
    case ES_SYNTAX_IF:
        return follow_if(a, node, input, c);
    case ES_SYNTAX_TRY: /* the handler gets a message, or a value that `error` has read whole */
        return follow(a, first, input, c) | follow_each(a, first->next, NOWHERE, c);
    case ES_SYNTAX_BIND:
        return follow(a, node->last, input, bind(a, first, input, c));
    case ES_SYNTAX_LOOP:
        return follow_loop(a, node, input, c);
    case ES_SYNTAX_DEFINE:
        declare(a, &c, (struct name){.text = first->name, .heading = first, .body = first->next});
        return follow(a, node->last, input, c);
    case ES_SYNTAX_CALL:
        return follow_call(a, node, input, c);
    default:
        return follow_by_flow(a, node, input, c);
    }
}

/* Notes what the expression reads if its input is at one of these places, and returns the places of its outputs. */
static place_set follow(struct analysis *a, const struct es_syntax *node, place_set input, struct context c) {
    if (a->has_given_up || a->depth == DEPTH_MAX || a->steps++ >= STEPS_MAX)
        return give_up(a);
    unsigned names = a->names;
    a->depth++;
    place_set outputs = follow_by_kind(a, node, input, c);
    a->depth--;
    a->names = names;
    return outputs;
}

void es_reads_find(const struct es_syntax *program, enum es_jq_purpose purpose, struct es_reads *out) {
    struct analysis a = {.reads = out, .has_given_up = program == NULL};
    struct context c = {0};
    *out = (struct es_reads){.count = 1, .is_pure = true};
    if (purpose == ES_JQ_REDUCES)
        declare(&a, &c, (struct name){.text = FMT_TEXT("event"), .places = THE_EVENT});
    place_set outputs = follow(&a, program, purpose == ES_JQ_REDUCES ? NOWHERE : THE_EVENT, c);
    if (purpose != ES_JQ_DECIDES)
        read_all(&a, outputs);
    if (a.has_given_up) {
        read_all(&a, THE_EVENT);
        out->is_pure = false;
    }
}
