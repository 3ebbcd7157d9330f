# Lines of --help in */offers.txt that have changed, because their option can do more or is explained better.
s/table (columns), cloudevents$/table (columns), csv, tsv, cloudevents/
s/category, hour, day, month, year or a path like/category, minute, hour, day, week, month, year or a path like/
s/into the next; one for each$/into the next/
s/processor time for a batch of events/processor time for one event/
s/CPU time limit per batch of events/CPU time limit for one event/
s/epoch_us or metadata.NAME from/epoch_us, data or metadata.NAME from/
s/event_id or metadata.NAME/event_id, data or metadata.NAME/
/\t--count-by\t/s/several: day,type$/&; a key may be a jq expression/
s/once acknowledged there/once the reader acknowledges it on standard input/
s/answers each with ok/replies to each with ok/
s/allow N unanswered events/send up to N events before waiting for a reply/
s/with check: warn if/with check --nagios: warn if/
s/metadata member/metadata field/
s/member by member/field by field/
s/members of the data/fields of the data/
s/set a member of the data/set a field of the data/
s/a member or column/a field or column/
s/gets one answer/gets one reply/
s/events are linked/events are connected/
s/found a cluster once all these nodes (a,b,c) are empty and agree/form a cluster once all these nodes (a,b,c) run with this list and have no store/
s/check: repeat it, and/check: keep checking, and/
s/wait until it is done/wait until the change is complete/
s/replace: even if the node/replace: proceed even if the node/
s/for each address; further clients/accept up to N connections per address; further clients/
s/with --watch: end after N times/with --watch: stop after N samples/
