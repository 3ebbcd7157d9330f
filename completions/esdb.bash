# bash completion of esdb and its tools. Options come from the tools themselves (TOOL --help=options).

# Prints the candidates for the argument of an option, if it has a known form.
_esdb_value() {
    local tool=$1 option=$2 argument=$3 cur=$4
    [ "$option $argument" = '-o FORMAT' ] && option=--output
    case $option in
    --output) case $tool in
        esdb-trace) echo 'otlp json data table cloudevents csv tsv raw' ;;
        esdb-read | esdb-tail | esdb-archive) echo 'json data table cloudevents csv tsv raw' ;;
        esdb-fold) echo 'json table csv tsv raw' ;;
        *) echo 'json csv tsv' ;;
        esac ;;
    --fields) [ "$tool" = esdb-fold ] || _esdb_fields "$cur" ;;
    --since | --until | --as-of | --at) echo 'now today yesterday tomorrow -1h -1d' ;;
    --to) [ "$tool" = esdb-backup ] && echo 'now today yesterday -1h -1d pos:' ;;
    --top-by) echo 'count sum min max mean distinct last' ;;
    --no-warn) echo 'removed-events lost-events skipped-events saved-state stale-node doubtful-argument unparsed-lines missing-time guessed-time time-zone text-order merged-keys no-values rounded-number input-format file-identity idempotency encryption missing-archives incomplete-backup incomplete-erasure affected-consumers replaced-backup incomplete-line parked-events backlog clock ignored-option older-version volatile-archives table-title remaining-copies' ;;
    --color) echo 'auto always never' ;;
    --durability) echo 'fsync none' ;;
    --shared) echo 'group' ;;
    --quotes) echo 'backslash loose' ;;
    --decimal-mark) echo ', .' ;;
    --encoding) echo 'utf-8 utf-16le utf-16be windows-1252' ;;
    --on-error) echo 'stop skip' ;;
    -e | --expect) echo 'any no-stream exists' ;;
    --from-backup) compgen -d -- "$cur" ;;
    --by) echo 'event correlation' ;;
    --kind) echo 'scan stream write-sync lock-write-sync' ;;
    --order) echo 'stream none' ;;
    --park) echo 'event stream stop' ;;
    --ack) echo 'auto stdin' ;;
    --compress) echo 'lz4 zstd' ;;
    --explain) echo 'text json' ;;
    --log) echo 'plain json' ;;
    --overflow) echo 'block drop-oldest drop-newest error' ;;
    --action) echo stream/{read,append,delete} snapshot/{read,write} subscription/{read,consume,manage} store/read admin/{schema,link,erase,scavenge} ;;
    --name) _esdb_listed esdb-sub name "$cur" ;;
    --link) _esdb_listed esdb-link name "$cur" ;;
    --count-by) echo 'type stream category second minute hour day week month year' ;;
    --from) [ "$tool" = esdb-tail ] && echo 'start end' ;;
    *) case $argument in
        STORE) compgen -W "$(_esdb_store_names)" -- "$cur"; compgen -d -- "$cur" ;;
        DIR | DIRECTORY | CGROUP) compgen -d -- "$cur" ;;
        FILE) compgen -f -- "$cur" ;;
        esac ;;
    esac
}

# Lists of fields: what was typed up to the last comma, with each field that is not in it yet.
_esdb_fields() {
    local field before=
    [[ $1 == *,* ]] && before=${1%,*},
    for field in position stream_id version event_id event_type epoch_us data metadata data_content_type \
        metadata_content_type data_base64 time; do
        [[ ,$before == *,$field,* ]] || echo "$before$field"
    done
}

# The store that the words so far name, as arguments.
_esdb_store() {
    local i
    for ((i = 1; i < COMP_CWORD; i++)); do
        case ${COMP_WORDS[i]}:${COMP_WORDS[i + 1]} in
        --store:=) printf '%s\n' -S "${COMP_WORDS[i + 2]}" ;;
        -S:* | --store:*) printf '%s\n' -S "${COMP_WORDS[i + 1]}" ;;
        esac
    done
}

# The keys of the settings that are in effect.
_esdb_keys() {
    esdb-config show --json 2>/dev/null | sed -n 's/^{"key":"\([^"\\]*\)",.*/\1/p'
}

# The names of the stores in config.yaml.
_esdb_store_names() {
    _esdb_keys | sed -n 's/^stores\.\([^.]*\)$/\1/p'
}

# Streams whose names begin with $1, at most 100; names that JSON must escape are left out.
_esdb_streams() {
    local store prefix
    mapfile -t store < <(_esdb_store)
    prefix=$(printf '%s' "$1" | sed 's/[*?\\]/\\&/g')
    esdb-stream "${store[@]}" list "$prefix*" 2>/dev/null | head -n 100 | sed -n 's/^{"stream_id":"\([^"\\]*\)",.*/\1/p'
}

# _esdb_listed TOOL KEY PREFIX: the values of KEY in what "TOOL list" prints that begin with PREFIX, at most 100.
_esdb_listed() {
    local store name
    mapfile -t store < <(_esdb_store)
    "$1" "${store[@]}" list 2>/dev/null | sed -n 's/^{"'"$2"'":"\([^"\\]*\)",.*/\1/p' |
        while IFS= read -r name; do [[ $name == "$3"* ]] && echo "$name"; done | head -n 100
}

_esdb_operand() {
    local tool=$1 nth=$2 cur=$3
    case $tool:$nth in
    esdb-stream:0) compgen -W 'list info version exists delete undelete truncate set partition hash' -- "$cur" ;;
    esdb-sub:0) compgen -W 'create list info lag check exists ack seek remove parked' -- "$cur" ;;
    esdb-sub:1) case " ${COMP_WORDS[*]} " in
        *' parked '*) compgen -W 'list show retry drop' -- "$cur" ;;
        *) _esdb_listed esdb-sub name "$cur" ;;
        esac ;;
    esdb-sub:*) _esdb_listed esdb-sub name "$cur" ;;
    esdb-cluster:0) compgen -W 'status members health check wait watch transfer invite revoke add remove replace finalize' -- "$cur" ;;
    esdb-archive:0) compgen -W 'list read verify restore exists delete relocate parse-key' -- "$cur" ;;
    esdb-archive:*) case " ${COMP_WORDS[*]} " in *' list '* | *' read '*) _esdb_streams "$cur" ;; *' relocate '*) compgen -d -- "$cur" ;; *) _esdb_listed esdb-archive key "$cur" ;; esac ;;
    esdb-trace:0) compgen -W 'effects cause chain ancestors path correlated actor graph dot tree stats topo roots leaves' -- "$cur" ;;
    esdb-link:0) compgen -W 'create run start stop list info delete' -- "$cur" ;;
    esdb-link:*) case " ${COMP_WORDS[*]} " in *' create '*) _esdb_streams "$cur" ;; *) _esdb_listed esdb-link name "$cur" ;; esac ;;
    esdb-schema:0) compgen -W 'register list get version check upcast test unregister enforce' -- "$cur" ;;
    esdb-schema:*) case " ${COMP_WORDS[*]} " in
        *' check '* | *' upcast '*) compgen -f -- "$cur" ;;
        *) _esdb_listed esdb-schema event_type "$cur" ;;
        esac ;;
    esdb-token:0) compgen -W 'keygen issue delegate inspect verify trust revoke revocations' -- "$cur" ;;
    esdb-config:0) compgen -W 'show get check' -- "$cur" ;;
    esdb-config:*) case " ${COMP_WORDS[*]} " in
        *' get '*) compgen -W "$(_esdb_keys)" -- "$cur" ;;
        *) compgen -f -- "$cur" ;;
        esac ;;
    esdb-token:*) compgen -f -- "$cur" ;;
    esdb-crypt:0) compgen -W 'keygen encrypt decrypt destroy list rotate' -- "$cur" ;;
    esdb-crypt:1) [[ " ${COMP_WORDS[*]} " != *' rotate '* ]] || compgen -f -- "$cur" ;;
    esdb-bench:0) compgen -W 'append read tail floor' -- "$cur" ;;
    esdb-bench:*) ;;
    esdb-snapshot:0) compgen -W 'save load list exists delete prune' -- "$cur" ;;
    esdb-backup:0) compgen -W 'restore list forget' -- "$cur"; compgen -d -- "$cur" ;;
    esdb-proof:0) compgen -W 'start checkpoint verify prove check' -- "$cur" ;;
    esdb-proof:*) compgen -f -- "$cur" ;;
    esdb-backup:* | esdb-diff:*) compgen -d -- "$cur" ;;
    esdb-append:0 | esdb-snapshot:1 | esdb-scavenge:* | esdb-fold:* | esdb-read:* | esdb-tail:* | esdb-stream:*) _esdb_streams "$cur" ;;
    esdb-dump:*) compgen -f -- "$cur" ;;
    esdb-doctor:0 | esdb-init:0 | esdb-stat:0 | esdb-verify:0) compgen -d -- "$cur" ;;
    esac
}

_esdb() {
    local cur=${COMP_WORDS[COMP_CWORD]} tool=${COMP_WORDS[0]##*/} first=1 i nth=0 short long argument option=
    local tools='init append read tail sub stream trace snapshot fold link schema crypt scavenge archive doctor stat verify backup diff proof dump bench raftd cluster httpd token config'
    local -A takes=() requires=()
    local options=() found=()
    COMPREPLY=()
    if [ "$tool" = esdb ]; then
        if [ "$COMP_CWORD" -eq 1 ]; then
            mapfile -t COMPREPLY < <(compgen -W "$tools help --help --version" -- "$cur")
            return
        fi
        if [ "${COMP_WORDS[1]}" = help ]; then
            mapfile -t COMPREPLY < <(compgen -W "$tools" -- "$cur")
            return
        fi
        tool=esdb-${COMP_WORDS[1]} first=2
    fi
    # Empty fields must stay: a tab alone would not keep them apart.
    while IFS=$'\x1f' read -r short long argument _; do
        for i in $short $long; do
            options+=("$i")
            takes[$i]=${argument//[][]/}
            [[ $argument == \[* ]] || requires[$i]=$argument
        done
    done < <("$tool" --help=options 2>/dev/null | tr '\t' '\037')

    for ((i = first; i < COMP_CWORD; i++)); do
        option=
        case ${COMP_WORDS[i]} in
        --) if [ "$tool" = esdb-tail ]; then
                # the command, and what it takes
                if [ "$i" -eq $((COMP_CWORD - 1)) ]; then
                    mapfile -t COMPREPLY < <(compgen -c -- "$cur")
                else
                    compopt -o default 2>/dev/null
                fi
                return
            fi ;;
        # bash splits --option=value into three words. An optional value can be given in no other way.
        -*) if [ "${COMP_WORDS[i + 1]}" = = ]; then
                option=${COMP_WORDS[i]}
                i=$((i + 2))
                [ "$cur" != = ] || cur=
            elif [ -n "${requires[${COMP_WORDS[i]}]:-}" ]; then
                option=${COMP_WORDS[i]}
                i=$((i + 1))
                [[ ${requires[$option]} != 'NAME '* ]] || i=$((i + 1))
            fi ;;
        *) nth=$((nth + 1)) ;;
        esac
    done
    if [ -n "$option" ] && [ "$i" -gt "$COMP_CWORD" ]; then
        case $option in
        -S | --store | --dir | --archive | -o | --tar | --memory | --prometheus) compopt -o filenames 2>/dev/null
            mapfile -t COMPREPLY < <(_esdb_value "$tool" "$option" "${takes[$option]}" "$cur") ;;
        *) mapfile -t COMPREPLY < <(compgen -W "$(_esdb_value "$tool" "$option" "${takes[$option]}" "$cur")" -- "$cur") ;;
        esac
        return
    fi
    if [ "${cur#-}" != "$cur" ]; then
        mapfile -t COMPREPLY < <(compgen -W "${options[*]}" -- "$cur")
        return
    fi
    case $tool in esdb-backup | esdb-diff | esdb-doctor | esdb-dump | esdb-init | esdb-stat | esdb-verify) compopt -o filenames 2>/dev/null ;; esac
    mapfile -t found < <(_esdb_operand "$tool" "$nth" "$cur")
    for i in "${!found[@]}"; do
        case $tool in
        esdb-append | esdb-read | esdb-tail | esdb-stream | esdb-snapshot | esdb-fold | esdb-scavenge) COMPREPLY[i]=$(printf '%q' "${found[i]}") ;;
        *) COMPREPLY[i]=${found[i]} ;;
        esac
    done
    if declare -F __ltrim_colon_completions >/dev/null; then __ltrim_colon_completions "$cur"; fi
}

complete -F _esdb esdb esdb-init esdb-append esdb-read esdb-tail esdb-sub esdb-stream esdb-trace esdb-snapshot esdb-fold esdb-link esdb-schema esdb-crypt esdb-scavenge esdb-archive esdb-doctor esdb-stat esdb-verify esdb-backup esdb-diff esdb-proof esdb-dump esdb-bench esdb-raftd esdb-cluster esdb-httpd esdb-token esdb-config
