#include "replicate/net/book.h"

#include <string.h>

size_t rd_book_find(const struct rd_book *book, const char *name) {
    size_t i = 0;
    while (i < book->count && strcmp(book->nodes[i].name, name) != 0)
        i++;
    return i;
}

size_t rd_book_find_key(const struct rd_book *book, const unsigned char key[RD_KEY_SIZE]) {
    size_t i = 0;
    while (i < book->count && memcmp(book->nodes[i].public_key, key, RD_KEY_SIZE) != 0)
        i++;
    return i;
}

const struct rd_address *rd_node_address(const struct rd_node *node, size_t attempt) {
    size_t turn = attempt % (node->hint_count + 1);
    return turn == 0 ? &node->address : &node->hints[turn - 1];
}

static size_t find_hint(const struct rd_node *node, const struct rd_address *address) {
    size_t i = 0;
    while (i < node->hint_count && !rd_address_equal(&node->hints[i], address))
        i++;
    return i;
}

/* Puts an address at the head of the hints, in place of hints[at]. If `at` is the count, the oldest may be dropped. */
static void push_hint(struct rd_node *node, size_t at, struct rd_address address) {
    if (at == RD_HINTS_MAX)
        at--;
    else if (at == node->hint_count)
        node->hint_count++;
    memmove(node->hints + 1, node->hints, at * sizeof *node->hints);
    node->hints[0] = address;
}

bool rd_node_add_address(struct rd_node *node, const struct rd_address *address) {
    if (rd_address_equal(&node->address, address) || find_hint(node, address) < node->hint_count)
        return false;
    push_hint(node, node->hint_count, *address);
    return true;
}

bool rd_node_prefer_address(struct rd_node *node, const struct rd_address *address) {
    const struct rd_address best = *address; /* it may be one of the hints */
    if (rd_address_equal(&node->address, &best))
        return false;
    push_hint(node, find_hint(node, &best), node->address);
    node->address = best;
    return true;
}
