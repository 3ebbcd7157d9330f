/* esdb-iconv: converts text to UTF-8 for its only client, libcore/base/to_utf8.c. iconv(3) loads modules, which a static program
 * cannot do safely. libcore/base/iconv_wire.h has the protocol. */
#include <errno.h>
#include <iconv.h>
#include <stdio.h>
#include <string.h>

#include "cmd/helpers/sandbox.h"
#include "cmd/helpers/socket.h"
#include "libcore/base/iconv_wire.h"

#define EXIT_PROTOCOL 1
#define INCOMPLETE_MAX 64u /* bytes of a character, or of an escape sequence */
#define CHARACTER_ROOM 64u
#define REPLACEMENT_CHARACTER 0xfffdu

static iconv_t converter;
static size_t unit = 1; /* the bytes of a code unit */
static bool is_little_endian;
static char output[ES_ICONV_PIECE_MAX], *out = output;
static size_t room = sizeof output;

/* A line feed is one code unit. The first one may come with a byte order mark. */
static void measure_unit(const char *encoding) {
    iconv_t reverse = iconv_open(encoding, "UTF-8");

    if (reverse == (iconv_t)-1)
        return;
    for (int i = 0; i < 2; i++) {
        char line_feed = '\n', *from = &line_feed, bytes[CHARACTER_ROOM], *to = bytes;

        if (iconv(reverse, &from, &(size_t){1}, &to, &(size_t){sizeof bytes}) == 0 && to > bytes) {
            unit = (size_t)(to - bytes);
            is_little_endian = bytes[0] == '\n';
        }
    }
    iconv_close(reverse);
}

static void put_output(void) {
    uint32_t len = (uint32_t)(out - output);

    socket_put(&len, sizeof len);
    socket_put(output, len);
    out = output;
    room = sizeof output;
}

static void make_room(void) {
    if (room < CHARACTER_ROOM)
        put_output();
}

/* Stored progress records have checksums of converted text, in which a C1 control code or an unpaired surrogate stands for itself. */
static unsigned substitute_for(const unsigned char *at, size_t len) {
    if (unit == 1 && len == 1 && *at >= 0x80 && *at < 0xa0)
        return *at;
    unsigned code = unit == 2 && len == 2 ? (unsigned)at[is_little_endian] << 8 | at[!is_little_endian] : 0;

    return code >= 0xd800 && code < 0xe000 ? code : REPLACEMENT_CHARACTER;
}

static void add_rejected(const char *at, size_t len) {
    unsigned code = substitute_for((const unsigned char *)at, len);

    make_room();
    *out++ = ES_ICONV_REJECTED;
    if (code >= 0x800)
        *out++ = (char)(0xe0 | code >> 12);
    *out++ = (char)((code >= 0x800 ? 0x80 : 0xc0) | (code >> 6 & 0x3f));
    *out++ = (char)(0x80 | (code & 0x3f));
    room = sizeof output - (size_t)(out - output);
}

/* Returns how many bytes at the end are an incomplete character. */
static size_t convert(char *at, size_t len, bool is_last) {
    while (len > 0) {
        if (iconv(converter, &at, &len, &out, &room) != (size_t)-1)
            break;
        if (errno == E2BIG) {
            put_output();
        } else if (errno == EINVAL && !is_last && len <= INCOMPLETE_MAX) {
            break;
        } else {
            size_t rejected = len < unit ? len : unit;

            add_rejected(at, rejected);
            at += rejected;
            len -= rejected;
        }
    }
    if (is_last) { /* some encodings hold a letter back, because an accent may follow */
        make_room();
        iconv(converter, NULL, NULL, &out, &room);
    }
    return len;
}

static int convert_pieces(void) {
    static char input[INCOMPLETE_MAX + ES_ICONV_PIECE_MAX];

    for (size_t kept = 0;;) {
        uint32_t len;

        socket_get(&len, sizeof len);
        if (len > ES_ICONV_PIECE_MAX)
            return EXIT_PROTOCOL;
        socket_get(input + kept, len);
        size_t end = kept + len;

        kept = convert(input, end, len == 0);
        memmove(input, input + end - kept, kept);
        if (out > output)
            put_output();
        put_output();
    }
}

int main(void) {
    struct es_iconv_start start;
    struct es_iconv_ready ready = {0};

    socket_check("esdb-iconv");
    socket_get(&start, sizeof start);
    if (start.magic != ES_ICONV_MAGIC || !memchr(start.encoding, '\0', sizeof start.encoding))
        return EXIT_PROTOCOL;
    converter = iconv_open("UTF-8", start.encoding); /* the sandbox allows no files */
    if (converter != (iconv_t)-1) {
        measure_unit(start.encoding);
        ready.unit = (uint32_t)unit;
    } else if (errno != EINVAL) {
        snprintf(ready.failure, sizeof ready.failure, "iconv: %s", strerror(errno));
    }
    if (!sandbox_begin() || !sandbox_parent_lives(start.parent))
        return EXIT_PROTOCOL;
    const char *step = sandbox_enter(0);

    if (step)
        snprintf(ready.failure, sizeof ready.failure, "no sandbox on this kernel: %s: %s", step, strerror(errno));
    socket_put(&ready, sizeof ready);
    return ready.unit == 0 || step ? 0 : convert_pieces();
}
