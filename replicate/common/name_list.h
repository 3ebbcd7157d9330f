/* name_list.h: names of nodes as text, in options such as --expect a,b,c and in messages. */
#ifndef RD_COMMON_NAME_LIST_H
#define RD_COMMON_NAME_LIST_H

#include "replicate/common/node_config.h"

#define RD_LISTED_NAME_SIZE (RD_NAME_MAX + 2u) /* so that a name that is cut off is still too long */

/* Copies what precedes the next comma, which need not be a valid name, and advances *list, to NULL after the last one.
 * False: *list is NULL. */
bool rd_name_list_next(const char **list, char out[RD_LISTED_NAME_SIZE]);
bool rd_name_list_has(const char *list, const char *name);

/* Adds a name to the string `list`, after the separator unless it is the first. What does not fit is cut off. */
void rd_name_list_add(char *list, size_t size, const char *separator, const char *name);

#endif
