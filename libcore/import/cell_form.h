/* cell_form.h: recognizes dates and amounts that have more than digits and punctuation, like 05 Mar 2024 or $7.80. Such a cell
 * may well name a column, so it puts a header in doubt only if the cell below it has the same form. */
#ifndef ES_IMPORT_CELL_FORM_H
#define ES_IMPORT_CELL_FORM_H

#include "libcore/esdb/text.h"

enum es_cell_form { ES_CELL_OTHER, ES_CELL_DATE, ES_CELL_AMOUNT };

enum es_cell_form es_cell_form_of(struct esdb_text cell);

#endif
