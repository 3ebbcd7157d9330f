# schema.bash: a store, and programs for the type T: version 2 adds data.b, version 3 doubles data.n.

setup() {
    esdb_setup
    new_store
    export XDG_CONFIG_HOME=$PWD/config
    echo '.data.b = true' >1.jq
    echo '.data.n *= 2 # no newline follows' | tr -d '\n' >2.jq
    echo '.data.n > 0 // "n must be positive"' >check.jq
}

# register_3 [ARGUMENT…]
register_3() {
    esdb-schema register -q T --version 3 --step 1=1.jq --step 2=2.jq "$@"
}

# with_n N…: an event of T for each.
with_n() {
    printf '{"event_type":"T","data":{"n":%s}}\n' "$@"
}

# install_check NAME SCRIPT
install_check() {
    mkdir -p config/esdb/checks
    printf '#!/bin/sh\n%s\n' "$2" >"config/esdb/checks/$1"
    chmod +x "config/esdb/checks/$1"
}

records() {
    esdb-read --all --system --count
}
