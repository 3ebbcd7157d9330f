# what: a handle goes on with the places that it knows after somebody else has added to the live index
# file: libcore/index/live.c
# row: imports conflicts
s/es_version_cache_places_at\(db, .*frames\);//
/if \(f\.entry\.stream_hash == /,+1d
