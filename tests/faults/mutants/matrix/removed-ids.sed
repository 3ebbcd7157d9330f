# what: derived ids are forgotten with their events
# file: libcore/append/removed_ids.c
# row: matrix whole
s/return es_id_is_derived\(e->event_id\) &&/return clock_us == 0 \&\&/
