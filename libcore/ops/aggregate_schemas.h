/* aggregate_schemas.h: whether a program's snapshot fits the schemas that a load applies. */
#include "libcore/snapshot/snapshot_schemas.h"
