/* archive_grade.h: reads an archive to find out how well it would serve a backup. */
#ifndef ES_BACKUP_ARCHIVE_GRADE_H
#define ES_BACKUP_ARCHIVE_GRADE_H

#include "libcore/archive/archive_erasure_records.h"

/* The best comes first. */
enum es_archive_grade {
    ES_GRADE_CURRENT,    /* it is of this history, and all erasures have reached it */
    ES_GRADE_SPANS_FORK, /* only its first events are of this history, and readers omit the others */
    ES_GRADE_UNERASED,   /* it may hold an erased event */
    ES_GRADE_FOREIGN,    /* it has no event of this store and history */
};

/* What the log says about archives and erasures. */
struct es_archive_grader {
    struct es_archive_rules rules;
    struct es_erasure_records erasures;
    struct es_buffer sought_ids; /* struct es_hashed_id, of unfinished erasures */
};

/* For a backup whose log ends before the position `end`. The caller releases *g in any case. */
int es_archive_grader_init(struct es_archive_grader *g, esdb *db, uint64_t end, struct esdb_error *err);
void es_archive_grader_release(struct es_archive_grader *g);

struct es_graded_archive {
    enum es_archive_grade grade;
    struct es_archive_entry usable; /* its versions that are of this history */
    uint64_t last_position;
};

/* Reads the whole file `fd`, which is that archive of `a`. ESDB_ECORRUPT: it is damaged. */
int es_archive_grade(const struct es_archive_grader *g, esdb_archive *a, const struct es_archive_entry *e, int fd,
                     struct es_graded_archive *out, struct esdb_error *err);

/* Returns a number that stays the same for as long as the grade of the file does, or 0 if only reading it can tell. */
uint64_t es_archive_grade_identity(const struct es_archive_grader *g, const struct es_archive_entry *e,
                                   uint64_t file_identity);

#endif
