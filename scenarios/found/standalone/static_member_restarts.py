"""Kafka 4.4.0: a static member restarts while it revokes a partition, which then has no owner. The control does not restart."""
import multiprocessing, os, sys, time, uuid
from confluent_kafka import Consumer, admin

def member(name, instance, exits):
    consumer = Consumer({"bootstrap.servers": "127.0.0.1", "group.id": name, "group.instance.id": instance, "partition.assignment.strategy": "cooperative-sticky"})
    consumer.subscribe([name], on_revoke=lambda *_: exits and os._exit(0))
    while True:
        consumer.poll(1)

if __name__ == "__main__":
    name, client = str(uuid.uuid4()), admin.AdminClient({"bootstrap.servers": "127.0.0.1"})
    client.create_topics([admin.NewTopic(name, 2)])[name].result()
    for start in [("a", False), ("b", False)] if "control" in sys.argv else [("a", True), ("b", False), ("a", False)]:
        multiprocessing.get_context("spawn").Process(target=member, args=(name, *start), daemon=True).start()
        time.sleep(15)
    time.sleep(60)  # Longer than the session timeout.
    group = client.describe_consumer_groups([name])[name].result()
    print(group.state.name, {it.group_instance_id: [p.partition for p in it.assignment.topic_partitions] for it in group.members})
