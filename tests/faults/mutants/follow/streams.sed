# what: a stream goes to two commands at once
# file: libcore/consumer/in_flight.c
# row: followers
s/lane->taken == 0 \|\|/lane->taken < 4 ||/
