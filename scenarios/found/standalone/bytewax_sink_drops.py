"""Bytewax 0.21.1: KafkaSink silently loses a record that the broker rejects. The control raises in a delivery callback."""
import sys, tempfile, time, uuid
import bytewax.operators as op
from bytewax.connectors.kafka import KafkaSink, KafkaSource
from bytewax.dataflow import Dataflow
from bytewax.recovery import RecoveryConfig, init_db_dir
from bytewax.testing import run_main
from confluent_kafka import Consumer, KafkaException, Producer
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic

broker, orders, invoices = "localhost:9092", str(uuid.uuid4()), str(uuid.uuid4())
settings = {"bootstrap.servers": broker}
admin, producer = AdminClient(settings), Producer(settings)
for created in admin.create_topics([NewTopic(orders, 1), NewTopic(invoices, 1)]).values():
    created.result()

def limit_invoices(size):
    limit = ConfigEntry("max.message.bytes", str(size), incremental_operation=AlterConfigOpType.SET)
    topic = ConfigResource("topic", invoices, incremental_configs=[limit])
    admin.incremental_alter_configs([topic])[topic].result()
    time.sleep(2)  # The broker applies the change asynchronously.

def raise_failure(error, _message):
    if error:
        raise KafkaException(error)

flow = Dataflow("invoicing")
source = op.input("orders", flow, KafkaSource([broker], [orders], tail=False))
sink = KafkaSink([broker], invoices, {"on_delivery": raise_failure} if "control" in sys.argv else {})
op.output("invoices", op.map("invoice", source, lambda order: order.to_sink()), sink)

with tempfile.TemporaryDirectory() as state:
    init_db_dir(state, 1)
    for order, size in [("1", 1_000_000), ("2", 1), ("3", 1_000_000)]:
        limit_invoices(size)
        producer.produce(orders, order)
        producer.flush()
        try:
            run_main(flow, recovery_config=RecoveryConfig(state))  # Resumes, and runs to the end of the input.
        except RuntimeError:
            print("run", order, "failed")

consumer = Consumer({**settings, "group.id": invoices, "auto.offset.reset": "earliest"})
consumer.subscribe([invoices])
print("written", [int(invoice.value()) for invoice in consumer.consume(10, timeout=10)])
consumer.close()
