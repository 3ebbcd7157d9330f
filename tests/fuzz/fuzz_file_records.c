/* Fuzzes the stored records of the files of an import. A list that is accepted is in order of id. */
#include <assert.h>

#include "libcore/import/file_records.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esdb_text text = {(const char *)data, size};
    struct es_file_records r = {0};

    if (es_file_records_parse_list(&r, text) == 0) {
        size_t count = r.count;
        int rc = es_file_records_parse_list(&r, text);

        assert(rc == 0 && r.count == count);
        for (size_t i = 1; i < r.count; i++)
            assert(r.at[i - 1].id < r.at[i].id);
    }
    es_file_records_release(&r);
    if (es_file_records_parse_slot(&r, text, 1) == 0 && r.count > 0) {
        assert(r.at[0].text.checkpoints.count <= ES_CHECKPOINTS_MAX);
        assert(strlen(r.at[0].path) < size && strlen(r.at[0].log) < size);
    }
    es_file_records_release(&r);
    return 0;
}
