/* Fuzzes the gzip and zstd input of an append. Decompressing must come to an end, and the text must not depend on where the
 * pieces of the input end. */
#include "serve/wire/compression.c"

#include "format/text/compare.h"
#include "libcore/base/buffer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define TEXT_MAX (64u << 10) /* a few bytes can stand for gigabytes */

/* Returns false if the input is damaged or truncated, or the text is too long. */
static bool decompress_in_pieces(struct esdb_text input, size_t piece_size, struct es_buffer *text) {
    struct sv_decompressor *d = sv_open_decompressor(sv_detect_compression(input));
    bool is_good = true;
    assert(d);
    for (size_t done = 0; is_good && done < input.len; done += piece_size) {
        struct esdb_text piece = {input.at + done, input.len - done < piece_size ? input.len - done : piece_size};
        while (is_good && (piece.len > 0 || sv_is_output_pending(d))) {
            char room[64];
            size_t made = 0;
            is_good = sv_decompress(d, &piece, room, sizeof room, &made) == NULL && text->len < TEXT_MAX;
            es_buffer_add(text, room, made);
        }
    }
    is_good = is_good && sv_check_truncation(d) == NULL;
    sv_close_decompressor(d);
    return is_good;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esdb_text input = {(const char *)data, size};
    enum sv_compression kind = sv_detect_compression(input);
    struct es_buffer whole = {0}, bytewise = {0};
    if (kind != SV_GZIP && kind != SV_ZSTD)
        return 0;
    if (decompress_in_pieces(input, size, &whole) && decompress_in_pieces(input, 1, &bytewise))
        assert(fmt_text_equal(es_buffer_text(&whole), es_buffer_text(&bytewise)));
    es_buffer_release(&whole);
    es_buffer_release(&bytewise);
    return 0;
}
