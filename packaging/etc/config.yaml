# The configuration of esdb for all users of this host: see esdb-config(5).
# ~/.config/esdb/config.yaml overrides it. "esdb config" shows what is in effect; "esdb config check" finds mistakes.
# To use a line, remove its first character, and that of its section.

## Names for -S and $ESDB_STORE.
#stores:
#  orders: /var/lib/esdb/orders
#  billing:
#    addresses: [https://billing-1.example:7480, https://billing-2.example:7480]
#    ca_file: /etc/esdb/billing-ca.pem
#    token_file: ~/.config/esdb/billing.token
#    timeout: 30s          # instead of defaults.timeout

#defaults:
#  store: orders           # without -S and $ESDB_STORE
#  timeout: 5s             # for a lock, or for the majority of a cluster
#  output: auto            # at a terminal: auto, json, data, table or cloudevents; pipes always get JSON
#  color: auto             # at a terminal: auto, always or never
#  trace: false            # what the tools do, as JSON lines: a file, unix:PATH, or true for standard error
#  retention:
#    max_age: 90d          # the policy that esdb-init gives to all streams of a new store
#    max_count: 100000
#    archive: true         # esdb-scavenge archives what it removes: true, a directory, or exec:COMMAND
#    compress: zstd        # esdb-scavenge compresses sealed segments: lz4 or zstd, optionally with :LEVEL
#  schemas:
#    check: false          # esdb-append checks events even if their schema is not enforced

## Options of esdb-httpd(8).
#httpd:
#  listen: ["127.0.0.1:7480", "[::1]:7480"]
#  stores: true
#  tls_cert: /etc/esdb/cert.pem
#  tls_key: /etc/esdb/key.pem
#  max_connections: 20000
#  timeout: 60s
#  allow_origin: [https://shop.example]
#  read_only: false
#  access_log: /dev/stdout  # under systemd: the journal
#  stamp: true
#  verbose: false

## Options of esdb-raftd(8). Each node has a file of its own.
#raftd:
#  config: /etc/esdb/orders.yaml
#  log: plain

## Memory pressure, for processes that run for long; levels in percent of the control group's limit.
#memory:
#  watch: true
#  elevated: 70
#  critical: 85
#  hysteresis: 5
#  stall: 20
#  interval: 1s
#  wait: 30s
#  cgroup: /sys/fs/cgroup/esdb.slice
#  command: logger "esdb is short of memory"
