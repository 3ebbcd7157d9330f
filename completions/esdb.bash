# bash completion of esdb and its tools. Options come from the tools themselves (TOOL --help=options).
#
# COMP_WORDS keeps quotes, and is split at characters such as ':' and '='. So the line is split here, as the tool would get it.
# Candidates are whole arguments without quotes, and _esdb_offer alone turns them into what bash inserts.
#
# The functions share these variables of _esdb:
#   words     the arguments up to the cursor
#   quote     the quote that is open at the cursor, if any
#   kept      the beginning of the last word, which bash will not replace
#   lead      the option in the last word, as in --output=csv or -ocsv
#   cur       the rest of that word
#   store     the option that names the store
#   operands  the arguments before the last that are no options

# ---- what an argument can be: words, and <kinds> that _esdb_offer_each looks up ----

# _esdb_value TOOL LONG_OPTION ARGUMENT
_esdb_value() {
    local tool=$1 option=$2 argument=$3
    case $option in
    --output) case $tool in
        esdb-trace) echo 'otlp json data table cloudevents csv tsv raw' ;;
        esdb-read | esdb-tail | esdb-archive) echo 'json data table cloudevents csv tsv raw' ;;
        esdb-fold) echo 'json table csv tsv raw' ;;
        *) echo 'json csv tsv' ;;
        esac ;;
    --fields) [ "$tool" = esdb-fold ] || echo '<list> position stream_id version event_id event_type epoch_us data metadata data_content_type metadata_content_type data_base64 time' ;;
    --since | --until | --as-of | --at) [ "$argument" = VERSION ] || echo 'now today yesterday tomorrow -1h -1d' ;;
    --to) [ "$tool" = esdb-backup ] && echo 'now today yesterday -1h -1d pos:' ;;
    --top-by) echo 'count sum min max mean distinct last' ;;
    --no-warn) echo 'removed-events lost-events skipped-events saved-state stale-node doubtful-argument unparsed-lines wrong-format missing-time unreadable-times append-time guessed-time time-zone text-order no-values rounded-number input-format file-identity idempotency encryption missing-archives incomplete-backup incomplete-erasure affected-consumers replaced-backup incomplete-line parked-events backlog clock ignored-option volatile-archives table-title remaining-copies' ;;
    --color) echo 'auto always never' ;;
    --durability) echo 'fsync none' ;;
    --shared) echo 'group' ;;
    --quotes) echo 'backslash loose' ;;
    --decimal-mark) echo ', .' ;;
    --encoding) echo 'utf-8 utf-16le utf-16be windows-1250 windows-1251 windows-1252 iso-8859-1 cp932 gb18030 big5 euc-kr' ;;
    --on-error) echo 'stop skip' ;;
    --expect) [ "$argument" = VERSION ] && echo 'any no-stream exists' ;;
    --exclude) [ "$tool" = esdb-append ] && echo '<files>' ;;
    --files | --reimport | --mark-read) echo '<files>' ;;
    --archive | --with-archive | --backup | --from-backup) echo '<directories>' ;;
    --by) echo 'event correlation' ;;
    --kind) echo 'scan stream write-sync lock-write-sync' ;;
    --order) [ "$tool" = esdb-read ] && echo 'time position' || echo 'stream none' ;;
    --park) echo 'event stream stop' ;;
    --ack) echo 'auto stdin' ;;
    --compress) echo 'lz4 zstd' ;;
    --explain) echo 'text json' ;;
    --log) echo 'plain json' ;;
    --overflow) echo 'block drop-oldest drop-newest error' ;;
    --action) echo stream/{read,append,delete} snapshot/{read,write} subscription/{read,consume,manage} store/read admin/{schema,link,erase,scavenge} ;;
    --name) [ "$tool" = esdb-tail ] && echo '<subscriptions>' ;;
    --link) echo '<links>' ;;
    --count-by) echo '<list> type stream category second minute hour day week month year' ;;
    --from) [ "$tool" = esdb-tail ] && echo 'start end' ;;
    *) case $argument in
        STORE) echo '<stores> <directories>' ;;
        STREAM) echo '<streams>' ;;
        DIR | CGROUP) echo '<directories>' ;;
        FILE) echo '<files>' ;;
        esac ;;
    esac
}

# _esdb_operand TOOL OPERANDS_BEFORE FIRST_OPERAND
_esdb_operand() {
    case $1:$2:$3 in
    esdb-stream:0:) echo 'list info version exists delete undelete truncate set partition hash' ;;
    esdb-sub:0:) echo 'create list info lag check exists ack seek remove parked' ;;
    esdb-sub:1:parked) echo 'list show retry drop' ;;
    esdb-sub:1:create | esdb-link:1:create) ;;
    esdb-sub:*:create | esdb-link:*:create | esdb-archive:*:list | esdb-archive:*:read) echo '<streams>' ;;
    esdb-sub:*) echo '<subscriptions>' ;;
    esdb-cluster:0:) echo 'status members health check wait watch transfer invite revoke add remove replace finalize' ;;
    esdb-archive:0:) echo 'list read verify restore exists delete relocate parse-key' ;;
    esdb-archive:*:relocate) echo '<directories>' ;;
    esdb-archive:*) echo '<archives>' ;;
    esdb-trace:0:) echo 'effects cause chain ancestors path correlated actor graph dot tree stats topo roots leaves' ;;
    esdb-link:0:) echo 'create run start stop list info delete' ;;
    esdb-link:*) echo '<links>' ;;
    esdb-schema:0:) echo 'register list get version check upcast test unregister enforce' ;;
    esdb-schema:*:check | esdb-schema:*:upcast) echo '<files>' ;;
    esdb-schema:*) echo '<schemas>' ;;
    esdb-token:0:) echo 'keygen issue delegate inspect verify trust revoke revocations' ;;
    esdb-config:0:) echo 'show get check' ;;
    esdb-config:*:get) echo '<settings>' ;;
    esdb-crypt:0:) echo 'keygen encrypt decrypt destroy list rotate' ;;
    esdb-bench:0:) echo 'append read tail floor' ;;
    esdb-snapshot:0:) echo 'save load list exists delete prune' ;;
    esdb-backup:0:) echo 'restore list forget <directories>' ;;
    esdb-proof:0:) echo 'start checkpoint verify prove check' ;;
    esdb-config:* | esdb-token:* | esdb-crypt:1:rotate | esdb-proof:* | esdb-dump:*) echo '<files>' ;;
    esdb-backup:* | esdb-diff:* | esdb-doctor:0: | esdb-init:0: | esdb-stat:0: | esdb-verify:0:) echo '<directories>' ;;
    esdb-append:0: | esdb-snapshot:1:* | esdb-scavenge:* | esdb-fold:* | esdb-read:* | esdb-tail:* | esdb-stream:*) echo '<streams>' ;;
    esac
}

# ---- names; those that JSON must escape are left out ----

# _esdb_member KEY: of each line of JSON, in which it comes first.
_esdb_member() {
    sed -n 's/^{"'"$1"'":"\([^"\\]*\)",.*/\1/p'
}

# _esdb_names KIND: prints one for each line. Of the streams, which may be millions, it prints at most 100 that begin with $cur.
_esdb_names() {
    case $1 in
    '<streams>') esdb-stream "${store[@]}" list --no-warn stale-node -- "$(sed 's/[*?\\]/\\&/g' <<<"$cur")*" | head -n 100 | _esdb_member stream_id ;;
    '<subscriptions>') esdb-sub "${store[@]}" list --no-warn stale-node | _esdb_member name ;;
    '<links>') esdb-link "${store[@]}" list --no-warn stale-node | _esdb_member name ;;
    '<schemas>') esdb-schema "${store[@]}" list --no-warn stale-node | _esdb_member event_type ;;
    '<archives>') esdb-archive "${store[@]}" list | _esdb_member key ;;
    '<settings>') esdb-config show --json | _esdb_member key ;;
    '<stores>') _esdb_names '<settings>' | sed -n 's/^stores\.\([^.]*\)$/\1/p' ;;
    '<commands>') compgen -c -- "$cur" ;;
    '<files>') compgen -f -- "$cur" ;;
    '<directories>') compgen -d -- "$cur" ;;
    esac 2>/dev/null
}

# ---- what bash inserts ----

# _esdb_offer CANDIDATE...: adds those that begin with $cur to COMPREPLY.
_esdb_offer() {
    local text special
    for text; do
        [[ $text == "$cur"* ]] || continue
        text=$lead$text
        text=${text#"$kept"}
        case $quote in
        \') text=${text//\'/"'\\''"} ;;
        \") for special in \\ \" \$ \`; do text=${text//"$special"/"\\$special"}; done ;;
        *) [[ $text != *[^[:alnum:]_,./:=@+-]* ]] || printf -v text %q "$text" ;;
        esac
        COMPREPLY+=("$text")
    done
}

# _esdb_offer_each 'WORD|<KIND>...'. After <list>, the words are items that commas separate.
_esdb_offer_each() {
    local item items names before=
    read -r -a items <<<"$1"
    for item in "${items[@]}"; do
        # bash completes a path best itself, if it regards the whole path as the word.
        case $item:$kept in
        "<files>:$lead") compopt -o default ;;
        "<directories>:$lead") compopt -o plusdirs ;;
        '<list>:'*) [[ $cur != *,* ]] || before=${cur%,*}, ;;
        '<'*) mapfile -t names < <(_esdb_names "$item")
            _esdb_offer "${names[@]}" ;;
        *) [[ ,$before == *,"$item",* ]] || _esdb_offer "$before$item" ;;
        esac
    done
    [[ ${COMPREPLY[*]} != pos: ]] || compopt -o nospace
}

# ---- the command line ----

# _esdb_split TEXT: sets words and quote. A redirection becomes the word '<'. Nothing is expanded.
_esdb_split() {
    local i c word='' has_word=''
    words=() quote=
    for ((i = 0; i < ${#1}; i++)); do
        c=${1:i:1}
        case $quote$c in
        \'\' | \"\") quote= ;;
        \' | \") quote=$c has_word=1 ;;
        \\ | \"\\) [[ -n $quote && ${1:i+1:1} != [\\\"\$\`] ]] || i=$((i + 1))
            word+=${1:i:1} ;;
        [[:space:]]) [[ -z $word$has_word ]] || words+=("$word")
            word='' has_word='' ;;
        [\<\>]) [[ $word$has_word == '' || $word == [0-9] ]] || words+=("$word")
            [[ ${words[-1]} == '<' ]] || words+=('<')
            word='' has_word='' ;;
        *) word+=$c ;;
        esac
    done
    words+=("$word")
}

# Sets arguments (the form of each long option's value) and long_names (of the short options).
_esdb_read_options() {
    local short long argument
    # Empty fields must stay: a tab alone would not keep them apart.
    while IFS=$'\x1f' read -r short long argument _; do
        arguments[${long:-$short}]=$argument
        [ -z "$short" ] || long_names[$short]=${long:-$short}
    done < <("$1" --help=options 2>/dev/null | tr '\t' '\037')
}

# _esdb_find_option WORD: sets option to the long name of the one in WORD that takes a value, and lead to the part of WORD before
# that value, if it is there. An optional value can only be given as --option=value.
_esdb_find_option() {
    local i name
    option='' lead=''
    case $1 in
    --*=*) option=${1%%=*} lead=${1%%=*}= ;;
    --*) [[ ${arguments[$1]-} != [^[]* ]] || option=$1 ;;
    -*) for ((i = 1; i < ${#1}; i++)); do
            name=${long_names[-${1:i:1}]-}
            [[ -n $name && ${arguments[$name]} == [^[]* ]] || continue
            option=$name
            ((i + 1 == ${#1})) || lead=${1:0:i+1}
            return
        done ;;
    esac
}

# _esdb_arguments TOOL: completes the last of the words, which begin after the tool's name.
_esdb_arguments() {
    local tool=$1 last=$((${#words[@]} - 1)) i option='' value has_options=true
    local -A arguments=() long_names=()
    _esdb_read_options "$tool"
    for ((i = 0; i < last; i++)); do
        if [ "${words[i]}" = '<' ]; then
            ((++i < last)) || { _esdb_offer_each '<files>'; return; }
        elif [ "${words[i]}" = -- ] && [[ $tool == esdb-tail || $tool == esdb-cluster ]]; then
            if ((i + 1 == last)); then _esdb_offer_each '<commands> <files>'; else _esdb_offer_each '<files>'; fi
            return
        elif [ "${words[i]}" = -- ]; then
            has_options=false
        elif $has_options && [[ ${words[i]} == -?* ]]; then
            _esdb_find_option "${words[i]}"
            [ -n "$option" ] || continue
            [ -n "$lead" ] || i=$((i + 1))
            value=${words[i]#"$lead"} lead=
            [[ ${arguments[$option]-} != *' '* ]] || i=$((i + 1)) # two words, as in --arg NAME VALUE
            ((i < last)) || break
            [ "$option" != --store ] || store=(-S "${value/#\~\//$HOME/}")
            option=
        else
            operands+=("${words[i]}")
        fi
    done
    if [ -z "$option" ] && $has_options && [[ $cur == -* ]]; then
        _esdb_find_option "$cur"
        [ -n "$lead" ] || { _esdb_offer "${!arguments[@]}" "${!long_names[@]}"; return; }
        cur=${cur#"$lead"}
    fi
    if [ -n "$option" ]; then
        value=${arguments[$option]-}
        _esdb_offer_each "$(_esdb_value "$tool" "$option" "${value//[][]/}")"
    else
        _esdb_offer_each "$(_esdb_operand "$tool" "${#operands[@]}" "${operands[0]-}")"
    fi
}

# _esdb COMMAND WORD: WORD is the end of the line that bash will replace.
_esdb() {
    local tools='init append read tail sub stream trace snapshot fold link schema crypt scavenge archive doctor stat verify backup diff proof dump bench raftd cluster httpd token config'
    local line=${COMP_LINE:0:COMP_POINT} words quote kept lead='' cur store=() operands=() tool IFS=$' \t\n'
    COMPREPLY=()
    _esdb_split "${line%"$2"}"
    kept=${words[-1]}
    _esdb_split "$line"
    tool=${words[0]##*/} cur=${words[-1]}
    words=("${words[@]:1}")
    case $tool:${#words[@]}:${words[0]-} in
    esdb:1:*) _esdb_offer_each "$tools help --help --version" ;;
    esdb:*:help) _esdb_offer_each "$tools" ;;
    esdb:*) tool=esdb-${words[0]}
        words=("${words[@]:1}")
        _esdb_arguments "$tool" ;;
    *) _esdb_arguments "$tool" ;;
    esac
}

complete -F _esdb esdb esdb-init esdb-append esdb-read esdb-tail esdb-sub esdb-stream esdb-trace esdb-snapshot esdb-fold esdb-link esdb-schema esdb-crypt esdb-scavenge esdb-archive esdb-doctor esdb-stat esdb-verify esdb-backup esdb-diff esdb-proof esdb-dump esdb-bench esdb-raftd esdb-cluster esdb-httpd esdb-token esdb-config
