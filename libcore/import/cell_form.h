/* cell_form.h: recognizes dates and amounts that have more than digits, like 05 Mar 2024, $7.80 or 1'200.00. Such a cell
 * may well name a column, so it puts a header in doubt only if the cell below it has the same form. */
#ifndef ES_IMPORT_CELL_FORM_H
#define ES_IMPORT_CELL_FORM_H

#include "libcore/esdb/text.h"

enum es_cell_form { ES_CELL_OTHER, ES_CELL_DATE, ES_CELL_MONEY, ES_CELL_NUMBER };

enum es_cell_form es_cell_form_of(struct esdb_text cell);

#endif
