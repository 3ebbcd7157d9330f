/* run_request.c: see run_request.h. */
#include "serve/tools/run_request.h"

#include "serve/http/request.h"

#define WORDS_MAX 4096
#define TOO_MANY "more than 4096 arguments"
#define MALFORMED "the body is not the request of a tool"
#define VARIABLE_CHARACTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

static void add_word(struct es_buffer *b, const char *prefix, struct esdb_text text) {
    es_buffer_add_string(b, prefix);
    es_buffer_add(b, text.at, text.len);
    es_buffer_add(b, "", 1);
}

/* Adds the options, or the operands, to the words and to the pairs. */
static void take_words(struct run_request *q, struct esdb_text rest, char type) {
    struct sv_packet p;

    while (sv_packet_take(&rest, &p)) {
        char *copy = q->texts.chars + q->texts.len, *equals;

        if (p.type != type)
            continue;
        add_word(&q->words, type == RUN_OPTION ? "--" : "", p.text);
        add_word(&q->texts, "", p.text);
        if (type == RUN_OPERAND) {
            q->pairs[q->options + q->operands++] = (struct http_pair){"stream", copy};
            continue;
        }
        if ((equals = strchr(copy, '=')) != NULL)
            *equals++ = '\0';
        q->pairs[q->options++] = (struct http_pair){copy, equals};
    }
}

/* Of the variables that the server sets, only PARKED_END could give a client more than it has. */
static bool take_variable(struct run_request *q, struct esdb_text text) {
    size_t len = 0;

    while (len < text.len && strchr(VARIABLE_CHARACTERS, text.at[len]))
        len++;
    if (len == text.len || text.at[len] != '=' || fmt_text_begins(text, "PARKED_END="))
        return false;
    add_word(&q->variables, RUN_VARIABLE_PREFIX, text);
    q->confirms |= fmt_text_begins(text, "CONFIRM=");
    return true;
}

const char *sv_run_request_parse(struct esdb_text body, struct run_request *q) {
    struct esdb_text rest = body;
    struct sv_packet p;
    size_t count = 0;

    while (sv_packet_take(&rest, &p)) {
        if (++count > WORDS_MAX)
            return TOO_MANY;
        if (p.type == RUN_INPUT)
            q->input = p.text;
        else if (memchr(p.text.at, '\0', p.text.len) || (p.type == RUN_VARIABLE && !take_variable(q, p.text)))
            return MALFORMED;
    }
    if (rest.len > 0)
        return MALFORMED;
    if (es_buffer_reserve(&q->texts, body.len - q->input.len + 1) != 0) /* so that it does not move */
        return "out of memory";
    q->pairs = sv_alloc((count + 1) * sizeof *q->pairs);
    take_words(q, body, RUN_OPTION);
    add_word(&q->words, "--", fmt_text(""));
    take_words(q, body, RUN_OPERAND);
    return NULL;
}

void sv_run_request_release(struct run_request *q) {
    es_buffer_release(&q->words);
    es_buffer_release(&q->variables);
    es_buffer_release(&q->texts);
    free(q->pairs);
}
