# fish completion of esdb and its tools. Options come from the tools themselves (TOOL --help=options).

if not set -q __esdb_completed
    set -g __esdb_completed yes
    set -l tools init append read tail sub stream trace snapshot fold link schema crypt scavenge archive doctor stat verify backup diff proof dump bench raftd cluster httpd token config

    # The store that the command line names, as arguments.
    function __esdb_store
        set -l words (commandline -opc)
        for i in (seq (count $words))
            if contains -- $words[$i] -S --store
                printf '%s\n' -S $words[(math $i + 1)]
            end
        end
    end

    # Streams that begin like the current word, at most 100; names that JSON must escape are left out.
    function __esdb_streams
        set -l prefix (commandline -ct | string replace -ar '[*?\\\\]' '\\\\$0')
        esdb-stream (__esdb_store) list "$prefix*" 2>/dev/null | head -n 100 |
            string replace -rf '^\{"stream_id":"([^"\\\\]*)",.*' '$1'
    end

    # The values of a key in what "TOOL list" prints, at most 100.
    function __esdb_listed -a tool key
        command $tool (__esdb_store) list 2>/dev/null | head -n 100 |
            string replace -rf '^\{"'$key'":"([^"\\\\]*)",.*' '$1'
    end

    # The keys of the settings that are in effect.
    function __esdb_keys
        esdb-config show --json 2>/dev/null | string replace -rf '^\{"key":"([^"\\\\]*)",.*' '$1'
    end

    # Streams, or keys of archives.
    function __esdb_archives
        if contains -- list (commandline -opc); or contains -- read (commandline -opc)
            __esdb_streams
        else if __fish_seen_subcommand_from relocate
            __fish_complete_directories (commandline -ct)
        else
            __esdb_listed esdb-archive key
        end
    end

    # Lists of fields: what was typed up to the last comma, with each field that is not in it yet.
    function __esdb_fields
        set -l before (commandline -ct | string replace -r '^--fields=' '' | string replace -rf '[^,]*$' '')
        for field in position stream_id version event_id event_type epoch_us data metadata data_content_type metadata_content_type data_base64 time
            string match -q "*,$field,*" -- ",$before"; or echo "$before$field"
        end
    end

    # Words for the value of an option.
    function __esdb_value -a tool option argument
        switch $option
            case --output
                echo json (contains $tool read tail trace archive; and echo data table cloudevents raw) (test $tool = fold; and echo table raw) csv tsv (test $tool = trace; and echo otlp)
            case --fields
                test $tool = fold; or echo '(__esdb_fields)'
            case --since --until --as-of --at
                echo now today yesterday tomorrow -1h -1d
            case --to
                test $tool = backup; and echo now today yesterday -1h -1d pos:
            case --top-by
                echo count sum min max mean distinct last
            case --no-warn
                echo removed-events lost-events skipped-events saved-state stale-node doubtful-argument unparsed-lines missing-time guessed-time time-zone text-order merged-keys no-values rounded-number input-format file-identity idempotency encryption missing-archives incomplete-backup incomplete-erasure affected-consumers replaced-backup incomplete-line parked-events backlog clock ignored-option older-version volatile-archives table-title remaining-copies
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
                echo utf-8 utf-16le utf-16be windows-1252
            case --on-error
                echo stop skip
            case --expect
                echo any no-stream exists
            case --from-backup
                echo '(__fish_complete_directories)'
            case --by
                echo event correlation
            case --kind
                echo scan stream write-sync lock-write-sync
            case --order
                echo stream none
            case --park
                echo event stream stop
            case --ack
                echo auto stdin
            case --count-by
                echo type stream category second minute hour day week month year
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
                echo '(__esdb_listed esdb-sub name)'
            case --link
                echo '(__esdb_listed esdb-link name)'
            case --from
                test $tool = tail; and echo start end
            case '*'
                switch (string trim -c '[]' -- $argument)
                    case STORE
                        echo '(__esdb_keys | string replace -rf "^stores\.([^.]*)\$" \'$1\') (__fish_complete_directories)'
                    case DIR DIRECTORY CGROUP
                        echo '(__fish_complete_directories)'
                    case FILE
                        echo '(__fish_complete_path (commandline -ct | string replace -r -- "^--[a-z-]*=" ""))'
                end
        end
    end

    complete -c esdb -f
    complete -c esdb -n __fish_use_subcommand -a "$tools help"
    complete -c esdb -n '__fish_seen_subcommand_from help' -a "$tools"
    for tool in $tools
        command -q esdb-$tool; or continue # the daemons are optional
        contains -- $tool backup config crypt diff doctor dump init proof schema stat token verify; or complete -c esdb-$tool -f
        for line in (esdb-$tool --help=options 2>/dev/null)
            set -l field (string split \t -- $line)
            set -l option
            test -n "$field[1]"; and set -a option -s (string sub -s 2 -- $field[1])
            test -n "$field[2]"; and set -a option -l (string sub -s 3 -- $field[2])
            if test -n "$field[3]"
                # An optional value can only be given as --option=value.
                string match -q '[*' -- $field[3]; or set -a option -r
                set -a option -f -a (__esdb_value $tool $field[2] $field[3] | string collect --allow-empty)
            end
            complete -c esdb-$tool $option -d $field[4]
            complete -c esdb -n "__fish_seen_subcommand_from $tool" $option -d $field[4]
        end
        contains -- $tool append read tail stream snapshot fold scavenge
        and complete -c esdb-$tool -a '(__esdb_streams)'
        contains -- $tool append read tail stream snapshot fold scavenge
        and complete -c esdb -n "__fish_seen_subcommand_from $tool" -a '(__esdb_streams)'
    end
    complete -c esdb-stream -n __fish_use_subcommand -a 'list info version exists delete undelete truncate set partition hash'
    complete -c esdb-sub -n __fish_use_subcommand -a 'create list info lag check exists ack seek remove parked'
    complete -c esdb-sub -n '__fish_seen_subcommand_from parked' -a 'list show retry drop'
    complete -c esdb-sub -a '(__esdb_listed esdb-sub name)'
    complete -c esdb-proof -n __fish_use_subcommand -a 'start checkpoint verify prove check'
    complete -c esdb-archive -n __fish_use_subcommand -a 'list read verify restore exists delete relocate parse-key'
    complete -c esdb-archive -a '(__esdb_archives)'
    complete -c esdb-snapshot -n __fish_use_subcommand -a 'save load list exists delete prune'
    complete -c esdb-cluster -n __fish_use_subcommand -a 'status members health check wait watch transfer invite revoke add remove replace finalize'
    complete -c esdb-trace -n __fish_use_subcommand -a 'effects cause chain ancestors path correlated actor graph dot tree stats topo roots leaves'
    complete -c esdb-link -n __fish_use_subcommand -a 'create run start stop list info delete'
    complete -c esdb-link -a '(__esdb_listed esdb-link name)'
    complete -c esdb-schema -n __fish_use_subcommand -a 'register list get version check upcast test unregister enforce'
    complete -c esdb-schema -a '(__esdb_listed esdb-schema event_type)'
    complete -c esdb-crypt -n __fish_use_subcommand -a 'keygen encrypt decrypt destroy list rotate'
    complete -c esdb-token -n __fish_use_subcommand -a 'keygen issue delegate inspect verify trust revoke revocations'
    complete -c esdb-config -n __fish_use_subcommand -a 'show get check'
    complete -c esdb-config -n '__fish_seen_subcommand_from get' -a '(__esdb_keys)'
    complete -c esdb-bench -n __fish_use_subcommand -a 'append read tail floor'
end
