#include "libcore/base/shell_word.h"

#include <stdio.h>
#include <string.h>

#include "format/text/utf8.h"

static bool is_plain(char c) {
    return c != '\0' && strchr("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./:@%,", c);
}

static bool needs_quotes(struct esdb_text text) {
    for (size_t i = 0; i < text.len; i++)
        if (!is_plain(text.at[i]))
            return true;
    return text.len == 0;
}

static bool is_printable(struct esdb_text text) {
    for (size_t i = 0; i < text.len;) {
        const unsigned char c = (unsigned char)text.at[i];
        const int len = c < 0x80 ? 1 : fmt_utf8_sequence(text.at + i, text.at + text.len);
        if (c < 0x20 || c == 0x7f || len <= 0 || (len > 1 && fmt_utf8_is_unseen(text.at + i, len)))
            return false;
        i += (size_t)len;
    }
    return true;
}

void es_shell_word_add(struct es_buffer *out, struct esdb_text text) {
    if (!needs_quotes(text)) {
        es_buffer_add(out, text.at, text.len);
        return;
    }
    const bool needs_escapes = !is_printable(text);
    es_buffer_add_string(out, needs_escapes ? "$'" : "'");
    for (size_t i = 0; i < text.len; i++) {
        if (needs_escapes && !is_plain(text.at[i]))
            es_buffer_printf(out, "\\%03o", (unsigned char)text.at[i]);
        else if (text.at[i] == '\'')
            es_buffer_add_string(out, "'\\''");
        else
            es_buffer_add(out, text.at + i, 1);
    }
    es_buffer_add_string(out, "'");
}

const char *es_shell_word(struct esdb_text text, char room[ES_SHELL_WORD_ROOM]) {
    struct es_buffer word = {0};
    es_shell_word_add(&word, text);
    const bool fits = !word.failed && word.len < ES_SHELL_WORD_ROOM;
    if (fits) {
        memcpy(room, word.at, word.len);
        room[word.len] = '\0';
    }
    es_buffer_release(&word);
    return fits ? room : "...";
}

const char *es_shell_operand(const char *string, char room[ES_SHELL_WORD_ROOM + 3]) {
    snprintf(room, ES_SHELL_WORD_ROOM + 3, "%s%s", string[0] == '-' ? "-- " : "", ES_SHELL_WORD(string));
    return room;
}
