/* rows_points.h: decides whether the point in a number like 1.250 is a decimal mark.
 *
 * Spreadsheets separate fields by semicolons where the comma is the decimal mark, and 1.250 is then a whole number. Other programs
 * write semicolons too. So only another value of the column, such as 12.5, shows that it is a fraction. */
#ifndef ES_IMPORT_ROWS_POINTS_H
#define ES_IMPORT_ROWS_POINTS_H

#include "libcore/import/row_fields.h"

/* Sets rows.may_group_by_points. Call it when the columns are known; the rows begin at `p`. */
void es_rows_watch_points(struct es_ingest *g, struct place p);

/* Checks the row in rows.fields, which begins at `p`. ES_INGEST_MORE: it must wait for later rows. */
enum es_ingest_result es_rows_check_points(struct es_ingest *g, struct place p);

#endif
