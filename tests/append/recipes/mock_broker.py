"""Runs librdkafka's mock broker on loopback, with a topic "events" of two partitions, and prints its address.

Each line of standard input is "down" or "up", and is printed once the broker is in that state. Messages survive both.
"""
import sys
from ctypes import CDLL, c_char_p, c_size_t, c_void_p, create_string_buffer

PRODUCER = 0
BROKER_ID = 1

kafka = CDLL("librdkafka.so.1")
kafka.rd_kafka_new.restype = c_void_p
kafka.rd_kafka_mock_cluster_new.restype = c_void_p
kafka.rd_kafka_mock_cluster_bootstraps.restype = c_char_p
switches = {"down": kafka.rd_kafka_mock_broker_set_down, "up": kafka.rd_kafka_mock_broker_set_up}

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
