/* repeated_version.h: the end of each message about a stream that has a version twice. The usual advice for damage would
 * fail: the bytes are intact, so a repair or a salvage keeps both events as they are. */
#ifndef ES_BASE_REPEATED_VERSION_H
#define ES_BASE_REPEATED_VERSION_H

#define ES_REPEATED_VERSION_ADVICE "; see \"A stream has a version twice\" in troubleshooting.md"

#endif
