"""Runs librdkafka's mock broker on loopback, with a topic "events" of two partitions, and prints its address.

Each line of standard input names a state, and is printed once the broker is in it: "down", "up", "slow" (answers take a
minute) or "deny" (idempotent writes are not allowed). Messages survive them all.
"""
import sys
from ctypes import CDLL, c_char_p, c_size_t, c_void_p, create_string_buffer

PRODUCER = 0
BROKER_ID = 1
INIT_PRODUCER_ID = 22
CLUSTER_AUTHORIZATION_FAILED = 31

kafka = CDLL("librdkafka.so.1")
kafka.rd_kafka_new.restype = c_void_p
kafka.rd_kafka_mock_cluster_new.restype = c_void_p
kafka.rd_kafka_mock_cluster_bootstraps.restype = c_char_p
kafka.rd_kafka_mock_push_request_errors.restype = None


def deny(cluster, _):
    errors = [CLUSTER_AUTHORIZATION_FAILED] * 100
    kafka.rd_kafka_mock_push_request_errors(cluster, INIT_PRODUCER_ID, c_size_t(len(errors)), *errors)
    return 0


switches = {
    "down": kafka.rd_kafka_mock_broker_set_down,
    "up": kafka.rd_kafka_mock_broker_set_up,
    "slow": lambda cluster, broker: kafka.rd_kafka_mock_broker_set_rtt(cluster, broker, 60000),
    "deny": deny,
}

error = create_string_buffer(512)
client = c_void_p(kafka.rd_kafka_new(PRODUCER, None, error, c_size_t(len(error))))
assert client, error.value
cluster = c_void_p(kafka.rd_kafka_mock_cluster_new(client, 1))
if not cluster or kafka.rd_kafka_mock_topic_create(cluster, b"events", 2, 1) != 0:
    sys.exit("the mock broker did not start")
print(kafka.rd_kafka_mock_cluster_bootstraps(cluster).decode(), flush=True)
for state in map(str.strip, sys.stdin):
    if switches[state](cluster, BROKER_ID) != 0:
        sys.exit(f"the mock broker did not go {state}")
    print(state, flush=True)
