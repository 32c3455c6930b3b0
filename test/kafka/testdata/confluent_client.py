"""Administers, produces and consumes with confluent-kafka. The argument is a broker."""

import sys
import time

from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewPartitions, NewTopic

BROKER = {"bootstrap.servers": sys.argv[1]}
TOPIC = "_orders"
RECORDS = 3000
PATIENCE = 300  # seconds; it only ends a test that has failed
admin = AdminClient(BROKER)


def result(futures):
    (future,) = futures.values()
    return future.result(PATIENCE)


def create():
    result(admin.create_topics([NewTopic(TOPIC, 2, config={"min.insync.replicas": "2"})]))
    result(admin.create_partitions([NewPartitions(TOPIC, 4)]))
    retention = ConfigEntry("retention.ms", "3600000", incremental_operation=AlterConfigOpType.SET)
    result(admin.incremental_alter_configs([ConfigResource("topic", TOPIC, incremental_configs=[retention])]))
    configs = result(admin.describe_configs([ConfigResource("topic", TOPIC)]))
    assert (configs["min.insync.replicas"].value, configs["retention.ms"].value) == ("2", "3600000"), configs
    assert len(admin.list_topics(timeout=PATIENCE).topics[TOPIC].partitions) == 4


def produce():
    outcomes = []
    producer = Producer(BROKER | {"enable.idempotence": True, "compression.type": "zstd"})
    for i in range(RECORDS):
        producer.produce(TOPIC, key=str(i), value=str(i), headers=[("a", b"1"), ("a", None)], on_delivery=lambda error, _: outcomes.append(error))
    producer.flush(PATIENCE)
    assert outcomes == [None] * RECORDS, set(outcomes)


def member(group, settings):
    consumer = Consumer(BROKER | {"group.id": group, "auto.offset.reset": "earliest"} | settings)
    consumer.subscribe([TOPIC])
    return consumer


def consume_in_a_group():
    members = [member("g", {"partition.assignment.strategy": "cooperative-sticky", "heartbeat.interval.ms": 200}) for _ in range(2)]
    seen = set()
    end = time.monotonic() + PATIENCE
    while len(seen) < RECORDS or any(len(m.assignment()) != 2 for m in members):
        assert time.monotonic() < end, f"{len(seen)} records were consumed"
        for record in (r for m in members for r in m.consume(500, 0.1)):
            assert (record.error(), record.key(), record.headers()) == (None, record.value(), [("a", b"1"), ("a", None)]), record.error()
            seen.add(record.value())
    assert len(result(admin.describe_consumer_groups(["g"])).members) == 2
    for m in members:
        m.close()
    offsets = result(admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions("g")])).topic_partitions
    assert sum(p.offset for p in offsets) == RECORDS, offsets


def refuse_the_new_group_protocol():
    consumer = member("new", {"group.protocol": "consumer"})
    try:
        record = consumer.poll(30)
        error = record and record.error()
    except KafkaException as e:
        error = e
    print(error, file=sys.stderr)
    assert "ConsumerGroupHeartbeat" in str(error), error


create()
produce()
consume_in_a_group()
refuse_the_new_group_protocol()
