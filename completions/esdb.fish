# fish completion of esdb and its tools. Options come from the tools themselves (TOOL --help=options).

# ---- what an argument can be: words, and <kinds> that __esdb_offer looks up ----

function __esdb_value -a tool option argument
    switch $option
        case --output
            echo json (contains $tool read tail trace archive; and echo data table cloudevents raw) (test $tool = fold; and echo table raw) csv tsv (test $tool = trace; and echo otlp)
        case --fields
            test $tool = fold; or echo '<list>' position stream_id version event_id event_type epoch_us data metadata data_content_type metadata_content_type data_base64 time
        case --since --until --as-of --at
            test $argument = VERSION; or echo now today yesterday tomorrow -1h -1d
        case --to
            test $tool = backup; and echo now today yesterday -1h -1d pos:
        case --top-by
            echo count sum min max mean distinct last
        case --no-warn
            echo removed-events lost-events skipped-events saved-state stale-node doubtful-argument unparsed-lines wrong-format missing-time unreadable-times append-time guessed-time time-zone text-order no-values rounded-number input-format file-identity idempotency encryption missing-archives incomplete-backup incomplete-erasure affected-consumers replaced-backup incomplete-line parked-events backlog clock ignored-option volatile-archives table-title remaining-copies
        case --color
            echo auto always never
        case --durability
            echo fsync none
        case --shared
            echo group
        case --quotes
            echo backslash loose
        case --decimal-mark
            echo , .
        case --encoding
            echo utf-8 utf-16le utf-16be windows-1250 windows-1251 windows-1252 iso-8859-1 cp932 gb18030 big5 euc-kr
        case --on-error
            echo stop skip
        case --expect
            test $argument = VERSION; and echo any no-stream exists
        case --exclude
            test $tool = append; and echo '<files>'
        case --files --reimport --mark-read
            echo '<files>'
        case --archive --with-archive --backup --from-backup
            echo '<directories>'
        case --by
            echo event correlation
        case --kind
            echo scan stream write-sync lock-write-sync
        case --order
            test $tool = read; and echo time position; or echo stream none
        case --park
            echo event stream stop
        case --ack
            echo auto stdin
        case --count-by
            echo '<list>' type stream category second minute hour day week month year
        case --compress
            echo lz4 zstd
        case --explain
            echo text json
        case --log
            echo plain json
        case --overflow
            echo block drop-oldest drop-newest error
        case --action
            echo stream/{read,append,delete} snapshot/{read,write} subscription/{read,consume,manage} store/read admin/{schema,link,erase,scavenge}
        case --name
            test $tool = tail; and echo '<subscriptions>'
        case --link
            echo '<links>'
        case --from
            test $tool = tail; and echo start end
        case '*'
            switch (string trim -c '[]' -- $argument)
                case STORE
                    echo '<stores> <directories>'
                case STREAM
                    echo '<streams>'
                case DIR CGROUP
                    echo '<directories>'
                case FILE
                    echo '<files>'
            end
    end
end

function __esdb_operand -a tool operands_before first_operand
    switch "$tool:$operands_before:$first_operand"
        case stream:0:
            echo list info version exists delete undelete truncate set partition hash
        case sub:0:
            echo create list info lag check exists ack seek remove parked
        case sub:1:parked
            echo list show retry drop
        case sub:1:create link:1:create
        case 'sub:*:create' 'link:*:create' 'archive:*:list' 'archive:*:read'
            echo '<streams>'
        case 'sub:*'
            echo '<subscriptions>'
        case cluster:0:
            echo status members health check wait watch transfer invite revoke add remove replace finalize
        case archive:0:
            echo list read verify restore exists delete relocate parse-key
        case 'archive:*:relocate'
            echo '<directories>'
        case 'archive:*'
            echo '<archives>'
        case trace:0:
            echo effects cause chain ancestors path correlated actor graph dot tree stats topo roots leaves
        case link:0:
            echo create run start stop list info delete
        case 'link:*'
            echo '<links>'
        case schema:0:
            echo register list get version check upcast test unregister enforce
        case 'schema:*:check' 'schema:*:upcast'
            echo '<files>'
        case 'schema:*'
            echo '<schemas>'
        case token:0:
            echo keygen issue delegate inspect verify trust revoke revocations
        case config:0:
            echo show get check
        case 'config:*:get'
            echo '<settings>'
        case crypt:0:
            echo keygen encrypt decrypt destroy list rotate
        case bench:0:
            echo append read tail floor
        case snapshot:0:
            echo save load list exists delete prune
        case backup:0:
            echo restore list forget '<directories>'
        case proof:0:
            echo start checkpoint verify prove check
        case 'config:*' 'token:*' crypt:1:rotate 'proof:*' 'dump:*'
            echo '<files>'
        case 'backup:*' 'diff:*' doctor:0: init:0: stat:0: verify:0:
            echo '<directories>'
        case append:0: 'snapshot:1:*' 'scavenge:*' 'fold:*' 'read:*' 'tail:*' 'stream:*'
            echo '<streams>'
    end
end

# ---- names; those that JSON must escape are left out ----

# Of each line of JSON, in which the key comes first.
function __esdb_member -a key
    sed -n 's/^{"'$key'":"\([^"\\\\]*\)",.*/\1/p'
end

# __esdb_names KIND BEGINNING [-S STORE]. Of the streams, which may be millions, it prints at most 100.
function __esdb_names -a kind beginning
    set -l store $argv[3..]
    switch $kind
        case '<streams>'
            set -l pattern (printf '%s\n' $beginning | sed 's/[*?\\\\]/\\\\&/g')
            esdb-stream $store list --no-warn stale-node -- "$pattern*" | head -n 100 | __esdb_member stream_id
        case '<subscriptions>'
            esdb-sub $store list --no-warn stale-node | __esdb_member name
        case '<links>'
            esdb-link $store list --no-warn stale-node | __esdb_member name
        case '<schemas>'
            esdb-schema $store list --no-warn stale-node | __esdb_member event_type
        case '<archives>'
            esdb-archive $store list | __esdb_member key
        case '<settings>'
            esdb-config show --json | __esdb_member key
        case '<stores>'
            __esdb_names '<settings>' | string replace -rf '^stores\.([^.]*)$' '$1'
        case '<commands>'
            complete -C (string escape -n -- $beginning)
        case '<files>'
            complete -C "__esdb_no_such_command "(string escape -n -- $beginning | string replace -r '^\\\\([~$])' '$1')
        case '<directories>'
            __esdb_names '<files>' $beginning | string match -r '.*/$'
    end 2>/dev/null
end

# __esdb_offer 'WORD|<KIND>...' LEAD BEGINNING [-S STORE]: prints the candidates. LEAD is the option in the same word, as in
# --output=csv. After <list>, the words are items that commas separate.
function __esdb_offer -a items lead beginning
    set -l before ''
    for item in (string split -n ' ' -- $items)
        switch $item
            case '<list>'
                set before (string replace -r -- '[^,]*$' '' $beginning)
            case '<*'
                printf '%s\n' $lead(__esdb_names $item $argv[3..])
            case '*'
                contains -- $item (string split , -- $before); or printf '%s\n' "$lead$before$item"
        end
    end
end

# ---- the command line ----

# __esdb_find_option WORD ROW...: if an option in WORD takes a value, prints its long name, the form of the value, and the part of
# WORD before that value, if it is there. An optional value can only be given as --option=value.
function __esdb_find_option -a word
    set -l required (string match -r -- '^[^\t]*\t[^\t]*\t[^[\t].*' $argv[2..])
    set -l letters (string replace -rf -- '^-(\w)\t.*' '$1' $required | string join '')
    set -l row
    set -l lead ''
    if set -l match (string match -r -- '^(--[\w-]+)=' $word)
        set row (string match -r -- "^[^\t]*\t$match[2]\t.*" $argv[2..])
        set lead $match[1]
    else if string match -qr -- '^--[\w-]+$' $word
        set row (string match -r -- "^[^\t]*\t$word\t.*" $required)
    else if test -n "$letters"; and set match (string match -r -- '^-\w*?(['$letters'])' $word)
        set row (string match -r -- "^-$match[2]\t.*" $required)
        test $match[1] = $word; or set lead $match[1]
    end
    set -q row[1]; and printf '%s\n' (string split \t -- $row[1])[2 3] $lead
end

# __esdb_arguments TOOL CURRENT WORD...: the words are those between the tool's name and the current one.
function __esdb_arguments -a tool current
    command -q esdb-$tool; or return # the daemons are optional
    set -l rows (command esdb-$tool --help=options 2>/dev/null)
    set -l words $argv[3..]
    set -l store
    set -l operands
    set -l option
    set -l has_options true
    while set -q words[1]
        set -l word $words[1]
        set -e words[1]
        if test "$word" = --; and contains -- $tool tail cluster
            __esdb_offer (set -q words[1]; and echo '<files>'; or echo '<commands>') '' $current
            return
        else if test "$word" = --
            set has_options false
        else if $has_options; and string match -qr -- '^-.' $word
            set option (__esdb_find_option $word $rows)
            set -q option[1]; or continue
            set -l value (string sub -s (math (string length -- $option[3]) + 1) -- $word)
            if test -z "$option[3]"
                string match -q '* *' -- $option[2]; and set -e words[1] # two words, as in --arg NAME VALUE
                set -q words[1]; or break
                set value $words[1]
                set -e words[1]
            end
            test $option[1] = --store; and set store -S (string replace -r -- '^~/' "$HOME/" $value)
            set option
        else
            set -a operands $word
        end
    end
    if not set -q option[1]; and $has_options; and string match -q -- '-*' $current
        set option (__esdb_find_option $current $rows)
        if test -z "$option[3]"
            string replace -rf -- '^(-\w)\t[^\t]*\t[^\t]*' '$1' $rows
            string replace -rf -- '^[^\t]*\t([^\t]+)\t[^\t]*' '$1' $rows
            return
        end
        set current (string sub -s (math (string length -- $option[3]) + 1) -- $current)
    end
    if set -q option[1]
        __esdb_offer (__esdb_value $tool $option[1 2]; or echo) $option[3] $current $store
    else
        __esdb_offer (__esdb_operand $tool (count $operands) "$operands[1]" | string collect --allow-empty) '' $current $store
    end
end

function __esdb_tools
    printf '%s\n' init append read tail sub stream trace snapshot fold link schema crypt scavenge archive doctor stat verify backup diff proof dump bench raftd cluster httpd token config
end

function __esdb_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct | string unescape | string collect --allow-empty)
    set -l name (string replace -r '.*/' '' -- $words[1])
    if test $name != esdb
        __esdb_arguments (string replace esdb- '' -- $name) $current $words[2..]
    else if not set -q words[2]
        __esdb_tools
        echo help
    else if test $words[2] = help
        __esdb_tools
    else
        __esdb_arguments $words[2] $current $words[3..]
    end
end

for name in esdb esdb-(__esdb_tools)
    complete -c $name -f -a '(__esdb_complete)'
end
