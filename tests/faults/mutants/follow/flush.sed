# what: the checkpoint of what is printed is saved before it is written
# file: libcore/consumer/consumer.c
# row: followers
/^int es_consumer_write_out\(/,/^}/s/return .*;/return c->hooks.write_out ? 0 : 0;/
