# what: an acknowledgement out of order takes with it those before it
# file: libcore/consumer/in_flight.c
# row: followers
/^uint64_t es_in_flight_checkpoint\(/,/^}/s/position = d->position;/break;/
