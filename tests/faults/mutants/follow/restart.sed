# what: who begins again leaves out an event
# file: libcore/consumer/consumer_open.c
# row: followers
s/es_consumer_open_cursor\(c, info\.position\)/es_consumer_open_cursor(c, info.position + (info.position > 0))/
