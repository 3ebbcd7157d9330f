/* library_folder.h: where the shared library was loaded from. */
#ifndef ES_OS_LIBRARY_FOLDER_H
#define ES_OS_LIBRARY_FOLDER_H

#include <stddef.h>

/* Writes the folder that holds libesdb.so, such as "/usr/local/lib": an absolute path without symbolic links.
 * Returns 0 or -errno, which is -ENOENT in a program that was linked with the static library. */
int es_library_folder(char *out, size_t room);

#endif
