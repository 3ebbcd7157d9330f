# Lines of --help in */offers.txt that have changed, because their option can do more or is explained better.
s/table (columns), cloudevents$/table (columns), csv, tsv, cloudevents/
s/category, hour, day, month, year or a path like/category, minute, hour, day, week, month, year or a path like/
s/into the next; one for each$/into the next/
s/processor time for a batch of events/processor time for one event/
s/CPU time limit per batch of events/CPU time limit for one event/
s/epoch_us or metadata.NAME from/epoch_us, data or metadata.NAME from/
s/event_id or metadata.NAME/event_id, data or metadata.NAME/
/\t--count-by\t/s/several: day,type$/&; a key may be a jq expression/
/\t--count-by\t/s/a key may be a jq expression$/&, or a period like second, 5min or 6h/
s/with --count-by: also \(add up the numbers at PATH, like .data.total\)/\1, for each group or for all events/
s/with count-by: also \(the sum of the numbers there\)/\1, for each group or for all events; may be repeated/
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
s/skip events that STORE, the archives' own store, has erased/skip events erased in STORE, which the archives came from/
s/how long to keep what scavenges remove/how long the backup keeps scavenged events/
s/one that list shows; default/a history ID from esdb-backup list; default/
s/or of a record for floor;/or of a write for floor (the disk baseline);/
s/whom the following fields belong to/the id of the person whose fields follow/
s/also print head, indexes and tables/also print the file 'head', indexes and tables/
s/rebuild head, indexes and tables from/rebuild the file 'head', indexes and tables from/
s/to the key that has sent them/to the client's public key/
s/prove for this checkpoint;/prove against this signed checkpoint;/
s/accept tokens that live this long/the longest token lifetime to accept/
s/what separates the fields of --csv, or tab; default: found from/the delimiter for --csv: a character or 'tab'; default: detected from/
s/a column without a name of its own is columnN/a column without a unique name is called columnN/
s/print the state with its tags, for --merge/keep $sum and $overwrite in the state, for --merge/
s/merge tagged states from standard input/merge --no-finalize states from standard input/
s/remove the tags from states on/unwrap $sum and $overwrite in states on/
s/the default, except for policies on logs/the default, except for policies on streams that never had one/
s/select the events of this link (esdb-link)/select this derived stream (esdb-link)/
s/the stream of this link (esdb-link)/this derived stream (esdb-link)/
s/replace the subscription's selector and,/replace the subscription's streams and filters and,/
s/after the last retry, park the event (default), its whole stream, or stop/what to set aside after the last retry: event (default), stream, or stop to exit/
s/what to set aside after the last retry: event (default), stream, or stop to exit/after the last retry: event (default), stream, or stop to exit; --name saves it/
s/the age at which backups and signed checkpoints are too old;/how late backups, scavenges and signed checkpoints may be;/
/time: the first time/!s/the smallest number or string at PATH/&; time: the first time/
/time: the last time/!s/the largest number or string at PATH/&; time: the last time/
/^option\tesdb-\(archive\|scavenge\)\t/s|default: STORE/archive$|default: that of esdb-stream set, or STORE/archive|
/^option\tesdb-archive\t/s|default: that of esdb-stream set, or STORE/archive$|default: the store's directories|
/^option\tesdb-proof\t/s|default: STORE/archive$|default: all of the store's directories|
s/take event_type, stream_id, event_id, epoch_us, data/take type, stream, id, time, data/
s/of the data; VALUE is \(a number, true, false, null or text\)$/of the data to \1; or give a JSON object/
s/of each event that lacks it$/&; or give a JSON object/
s/in this order, like event_type,data$/in this order, like time,type,data.city/
s/POSITION\tfrom this position on$/WHERE\tfrom this position of the store, or this TIME of the append, on/
s/POSITION\t\(up to this position, inclusive\)$/WHERE\t\1/
/\t--to\t\|"name":"to"/s/up to this position, inclusive/up to this position, or this TIME of the append, inclusive/
s/from this position on; when following also start, end or a time/from this position or time of the append on; when following also start or end/
/\t--count-by\t/s/count by type, stream, category, .*/count by type, stream, hour, day, data.city, .../
s/with \(-*\)count-by: only the N largest groups, by their count or their -*sum/only the N largest groups of \1count-by, or events of \1top-by/
s/with \(-*\)count-by: rank the groups by this column, like count, mean or p99/with \1top: rank events by a path like .data.ms; with \1count-by: rank groups by a column like mean/
s/stop when all events that existed at the start are processed/stop after the events that existed at the start/
/^option\tesdb-tail\t/s/stop at the current end of the store/the same as --once, but only without --name/
s/verify, restore, delete: print nothing/verify, restore, delete, relocate: print nothing/
s/accept \(the warning that ends with [^,]*\), and do not [a-z]* it/silence \1/

# Options that have got a second name.
s/\t\t--output\tFORMAT\t/\t-o\t--output\tFORMAT\t/
/^option\tesdb-read\t/s/\t\t--count\t/\t-c\t--count\t/
/^option\tesdb-tail\t/s/\t-f\t\t\tignored, for compatibility .*/\t-f\t--follow\t\twait for new events; this is the default/
# The limits of a policy name the tool that applies them.
/^option\tesdb-stream\t\|^parameter\tPUT \/policies/{
s/\(older events\|all but the newest N events\) may be removed/let esdb-scavenge remove \1 when it runs/
s/the oldest events may be removed/let esdb-scavenge remove the oldest events/
}
# Imports that run for long wait longer.
/^option\tesdb-append\t/s/a lock, or for a cluster's majority; default 5s/a lock or a cluster; default 5s, but 10min with --follow or an open pipe/
# One field can be printed raw, and a fold prints chosen members.
s/\twith --jq: print strings/\twith --jq or one field: print strings/
s/"with jq: strings without/"with jq or one field: strings without/
s/table (columns), csv, tsv, cloudevents/table (columns), csv, tsv, raw, cloudevents/
/^option\tesdb-fold\t/s/csv or tsv with a header$/&; with --fields also table or raw/
# Limits on memory and tasks reduce the number of threads.
s/threads (default: one per core)/threads (default: by cores and limits)/
