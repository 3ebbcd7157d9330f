/* prometheus.h: writes the text format of Prometheus, version 0.0.4, at the end of a buffer.
 *
 * Names get the prefix "esdb_". A name that ends in "_total" is a counter, any other a gauge. The caller checks the
 * buffer once, at the end. */
#ifndef ES_BASE_PROMETHEUS_H
#define ES_BASE_PROMETHEUS_H

#include <stdint.h>

#include "libcore/base/buffer.h"

struct es_label {
    const char *name;       /* NULL: no label */
    struct esdb_text value; /* bytes that are not UTF-8 become %XX */
};

struct es_metrics {
    struct es_buffer *out;
    struct es_label common; /* the first label of all samples that follow */
    bool in_millionths;     /* the values of "_seconds" and "_ratio" are millionths, and printed with six decimals */
    const char *name;       /* of the metric that was begun last */
};

/* Begins a metric. Each of its samples has the label `label`, if that is not NULL, with the value `of`. */
void es_metrics_begin(struct es_metrics *m, const char *name, const char *help);
void es_metrics_sample(struct es_metrics *m, const char *label, struct esdb_text of, uint64_t value);

/* A metric with a single sample. */
void es_metrics_put(struct es_metrics *m, const char *name, const char *help, uint64_t value);

#endif
