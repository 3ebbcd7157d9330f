# what: subscriptions and projections take each other's names
# file: libcore/subscription/owner.c
# row: matrix whole
s/if \(s->is_of_fold == \(s->record.owner == ES_SUB_OWNER_PROJECTION\)\)/if (s->db)/
