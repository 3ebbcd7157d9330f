"""The commands that the sweep tries. AGE stands for the age of the damaged records (sample_store.AGES)."""

SHORT = "--fields stream_id,version"

# Each must give the answer of the intact store, or fail, or warn.
QUESTIONS = f"""
esdb-read --all {SHORT}
esdb-read --all --count
esdb-read --all -n 30 {SHORT}
esdb-read --all --first {SHORT}
esdb-read --all -r -n 60 {SHORT}
esdb-read --all --count-by stream
esdb-read --all -t Noted {SHORT}
esdb-read --all --tag blue {SHORT}
esdb-read --all --grep secret {SHORT}
esdb-read --all --with-archive {SHORT}
esdb-read --all --with-archive -n 30 {SHORT}
esdb-read --all --upcast -n 30 --fields stream_id,version,data
esdb-read --all --id deleted-AGE-1 {SHORT}
esdb-read --all --id cart-AGE-5 {SHORT}
esdb-read '*-AGE' {SHORT}
esdb-read deleted-AGE {SHORT}
esdb-read deleted-AGE --any
esdb-read truncated-AGE --first {SHORT}
esdb-read truncated-AGE -n 2 {SHORT}
esdb-read truncated-AGE --upcast -n 2 {SHORT}
esdb-read truncated-AGE --with-archive -n 2 {SHORT}
esdb-read undeleted-AGE --count
esdb-read erased-AGE {SHORT}
esdb-read closed-AGE {SHORT}
esdb-read cart-AGE -r -n 1 {SHORT}
esdb-read visits-AGE --with-archive {SHORT}
esdb-read typed-AGE --upcast --fields version,data
esdb-read --link totals-AGE --fields version,data
esdb-archive read visits-AGE {SHORT}
esdb-tail truncated-AGE --from start --limit 2 --once {SHORT}
esdb-tail '*-AGE' --from start --once {SHORT}
esdb-tail cart-AGE -n 2 --until-end {SHORT}
esdb-tail --name mailer-AGE --dry-run {SHORT}
esdb-fold cart-AGE
esdb-fold --sum .data.n '*-AGE'
esdb-fold --per-stream deleted-AGE undeleted-AGE erased-AGE
esdb-snapshot load cart-AGE
esdb-snapshot list cart-AGE
esdb-stream list
esdb-stream list '*-AGE'
esdb-stream version cart-AGE
esdb-stream exists deleted-AGE
esdb-stream exists undeleted-AGE
esdb-stream info truncated-AGE
esdb-stream set
esdb-sub list
esdb-sub lag mailer-AGE
esdb-sub check --max 2
esdb-sub parked list mailer-AGE
esdb-link list --json
esdb-schema list
esdb-schema version TypedAGE
esdb-token verify --action stream/read --resource cart-AGE token-AGE
esdb-token verify --action stream/read --resource cart-AGE untrusted-token-AGE
esdb-token revocations
esdb-scavenge --dry-run --json '*'
""".strip().splitlines()

# The same, and a repair must afterwards give what the change makes of the intact store.
CHANGES = f"""
esdb-append -t Noted --event-id new -d n=1 cart-AGE
esdb-append -t Noted --event-id new -d n=1 -e 4 cart-AGE
esdb-append -t Noted --event-id new -d n=1 -e no-stream undeleted-AGE
esdb-append -t Noted --event-id new -d n=1 -e exists deleted-AGE
esdb-append -t Noted --event-id new -d n=1 closed-AGE
esdb-append -t TypedAGE --event-id new -d n=-1 typed-AGE
esdb-append -t Paid --event-id paid-AGE --idempotent -d n=1 payments-AGE
esdb-append -t Mailed --source mailer:7 -d n=1 answers-AGE
esdb-append -t Booked --event-id new --no-data --tag seat:AGE --seen seen-AGE seats-AGE
esdb-append -q --lines -t Line --resume import-AGE lines-AGE <lines
esdb-append -q --lines -t Line --resume files-AGE --files 'app.log*' app-AGE
esdb-tail --name mailer-AGE --once {SHORT}
esdb-fold --name count-AGE --reduce '.n += 1'
esdb-link run --once
esdb-stream truncate --no-require-snapshot --ignore-subscriptions --before 2 erased-AGE
esdb-stream delete truncated-AGE
esdb-scavenge -q --allow-kept
esdb-scavenge -q --allow-kept jobs-AGE
esdb-scavenge -q --allow-kept audit-kept-AGE
esdb-scavenge -q --keep 1 --no-require-snapshot visits-AGE
esdb-scavenge -q --compact-only --compress
esdb-scavenge -q --no-require-snapshot --erase-selected --tag blue --all
esdb-scavenge -q --no-require-snapshot --erase cart-AGE-1
esdb-verify -q --rebuild
esdb-verify -q --repair
esdb-backup -q --copy backup
esdb-backup -q --follow --once target
""".strip().splitlines()

# Their output stands for all that the store contains.
CONTENTS = """
esdb-read '*-*' --with-archive --fields stream_id,version,event_type,data
esdb-stream set
esdb-snapshot list cart-AGE
esdb-sub parked list mailer-AGE
""".strip().splitlines()

REPAIR = "esdb-verify -q --repair --from-backup backup"
REBUILD = "esdb-verify -q --rebuild"
