# what: a request does not see those before it in the frame
# file: libcore/append/checks.c
# row: together
s/wanted->current = \(int64_t\)s->next - 1;/wanted->current = s->current;/
