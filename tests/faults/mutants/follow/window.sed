# what: events behind one that failed are not given again
# file: libcore/consumer/in_flight.c
# row: followers
/^void es_in_flight_redo_behind\(/,/^}/s/i->redo = true;/i->redo = false;/
