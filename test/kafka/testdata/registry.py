"""Uses the schema registry with Confluent's client: registry.py BROKER URL FUNCTION [ARGUMENT...]

An order has the fields id, address (a record with city, in a referenced schema) and, in the second version, note.
"""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.serialization import MessageField, SerializationContext

broker, url, function, *arguments = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})
ORDERS = [{"id": 1, "address": {"city": "Oslo"}}, {"id": 2, "address": {"city": "Rome"}, "note": "gift"}]


def reference(name, subject, schema, schema_type):
    registry.register_schema(subject, Schema(json.dumps(schema), schema_type))
    return [SchemaReference(name, subject, registry.get_latest_version(subject).version)]


def avro(version):
    """Returns a serializer and a deserializer of dictionaries, as do json_schema and protobuf."""
    from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

    address = {"type": "record", "name": "Address", "fields": [{"name": "city", "type": "string"}]}
    fields = [{"name": "id", "type": "long"}, {"name": "address", "type": "Address"}, {"name": "note", "type": ["null", "string"], "default": None}]
    order = {"type": "record", "name": "Order", "fields": fields[: 2 + version]}
    schema = Schema(json.dumps(order), "AVRO", reference("Address", "avro-address", address, "AVRO"))
    return AvroSerializer(registry, schema), AvroDeserializer(registry)


def json_schema(version):
    from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer

    address = {"type": "object", "properties": {"city": {"type": "string"}}}
    fields = [("id", {"type": "integer"}), ("address", {"$ref": "address.json"}), ("note", {"type": "string"})]
    order = {"title": "Order", "type": "object", "additionalProperties": False, "properties": dict(fields[: 2 + version])}
    schema = Schema(json.dumps(order), "JSON", reference("address.json", "json-address", address, "JSON"))
    return JSONSerializer(schema, registry), JSONDeserializer(None, schema_registry_client=registry)


def protobuf(version):
    from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
    from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, text_format

    note = 'field { name: "note" number: 3 type: TYPE_STRING label: LABEL_OPTIONAL }' if version else ""
    pool = descriptor_pool.DescriptorPool()
    for text in [
        'name: "address.proto" syntax: "proto3" message_type { name: "Address" field { name: "city" number: 1 type: TYPE_STRING label: LABEL_OPTIONAL } }',
        'name: "order.proto" syntax: "proto3" dependency: "address.proto" message_type { name: "Unused" } message_type { name: "Order"'
        ' field { name: "id" number: 1 type: TYPE_INT64 label: LABEL_OPTIONAL }'
        ' field { name: "address" number: 2 type: TYPE_MESSAGE type_name: ".Address" label: LABEL_OPTIONAL } %s }' % note,
    ]:
        pool.Add(text_format.Parse(text, descriptor_pb2.FileDescriptorProto()))
    order = message_factory.GetMessageClass(pool.FindMessageTypeByName("Order"))
    serializer = ProtobufSerializer(order, registry)
    deserializer = ProtobufDeserializer(order, schema_registry_client=registry)

    def deserialize(data, context):
        message = deserializer(data, context)
        return {"id": message.id, "address": {"city": message.address.city}, "note": message.note}

    return lambda value, context: serializer(order(**value), context), deserialize


FORMATS = {"avro": avro, "json": json_schema, "protobuf": protobuf}


def produce(format, topic):
    producer = Producer({"bootstrap.servers": broker})
    errors = []
    for version, order in enumerate(ORDERS):
        serialize, _ = FORMATS[format](version)
        value = serialize(order, SerializationContext(topic, MessageField.VALUE))
        producer.produce(topic, key=str(order["id"]), value=value, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    assert errors == [None] * len(ORDERS), errors


def consume(format, topic):
    _, deserialize = FORMATS[format](1)
    consumer = Consumer({"bootstrap.servers": broker, "group.id": "test", "enable.auto.commit": False})
    consumer.assign([TopicPartition(topic, 0, 0)])
    for message in consumer.consume(len(ORDERS)):
        order = deserialize(message.value(), SerializationContext(topic, MessageField.VALUE))
        print(order["id"], order["address"]["city"], order.get("note") or "-")
    consumer.close()


def code_of(call, *args):
    try:
        call(*args)
    except SchemaRegistryError as error:
        return error.error_code


def administer():
    first = Schema('syntax = "proto3"; message M { int32 a = 1; }', "PROTOBUF")
    broken = Schema('syntax = "proto3"; message M { string a = 1; }', "PROTOBUF")
    subject = "a/b c"
    schema_id = registry.register_schema(subject, first, normalize_schemas=True)
    other = SchemaRegistryClient({"url": url})  # without cached schemas
    assert other.get_subjects() == [subject]
    assert other.get_schema(schema_id).schema_str == first.schema_str
    assert other.lookup_schema(subject, first).version == 1
    assert other.get_latest_version(subject, "serialized").schema.schema_str != first.schema_str
    assert other.get_subjects_by_schema_id(schema_id) == [subject]

    assert other.get_compatibility() == "BACKWARD" and other.get_global_mode() == "READWRITE"
    assert not other.test_compatibility(subject, broken)
    assert code_of(other.register_schema, subject, broken) == 409
    other.set_compatibility(subject, "none")
    assert other.test_compatibility_all_versions(subject, broken)
    other.register_schema(subject, broken)
    assert other.get_versions(subject) == [1, 2]

    assert other.delete_version(subject, 2) == 2
    assert other.get_versions(subject, deleted=True) == [1, 2]
    assert other.delete_subject(subject) == [1]
    assert other.delete_subject(subject, permanent=True) == [1, 2]
    assert code_of(other.get_versions, subject) == 40401
    print("ok")


globals()[function](*arguments)
