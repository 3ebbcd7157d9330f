# what: an erasure does not reach archives
# file: libcore/archive/archive_erase.c
# row: matrix whole
s/^static int erase_in\(struct erasing \*x, .*\{$/&\n    if (x)\n        return 0;/
