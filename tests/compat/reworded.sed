# Lines of --help in */offers.txt that have changed, because their option can do more.
s/table (columns), cloudevents$/table (columns), csv, tsv, cloudevents/
s/category, hour, day, month, year or a path like/category, minute, hour, day, week, month, year or a path like/
s/into the next; one for each$/into the next/
s/processor time for a batch of events/processor time for one event/
s/CPU time limit per batch of events/CPU time limit for one event/
s/epoch_us or metadata.NAME from/epoch_us, data or metadata.NAME from/
s/event_id or metadata.NAME/event_id, data or metadata.NAME/
/\t--count-by\t/s/several: day,type$/&; a key may be a jq expression/
