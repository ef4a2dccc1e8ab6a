"""Sends one record for each key and prints the partitions: produce.py ADDRESS TOPIC LIBRARY PARTITIONER KEY...

An empty PARTITIONER is the library's default. With librdkafka, the key `-` is none.
"""

import sys

address, topic, library, partitioner, *keys = sys.argv[1:]

if library == "librdkafka":
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": address} | ({"partitioner": partitioner} if partitioner else {}))
    sent = {}
    for key in keys:
        producer.produce(
            topic,
            key=None if key == "-" else key,
            value=key,
            on_delivery=lambda e, m, key=key: sent.update({key: m.partition()}),
        )
    producer.flush()
    print(*[sent[key] for key in keys])
else:
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=address)
    sent = [producer.send(topic, key=key.encode(), value=b"") for key in keys]
    print(*[one.get(300).partition for one in sent])
    producer.close()
