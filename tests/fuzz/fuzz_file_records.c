/* Fuzzes the stored list of the files of an import. What is accepted is in order of id, and its names are terminated. */
#include <assert.h>

#include "libcore/import/file_records.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esdb_text text = {(const char *)data, size};
    struct es_file_records r = {0};

    if (es_file_records_parse(&r, text, true) == 0) {
        size_t count = r.count;
        int rc = es_file_records_parse(&r, text, false);

        assert(rc == 0 && r.count == count);
    }
    for (size_t i = 0; i < r.count; i++) {
        assert(i == 0 || r.at[i - 1].id < r.at[i].id);
        assert(memchr(r.at[i].name, '\0', sizeof r.at[i].name));
    }
    es_file_records_release(&r);
    return 0;
}
