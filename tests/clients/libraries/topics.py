"""Creates `ten` with ten records and `keyed` with seven partitions: topics.py ADDRESS."""

import sys

from kafka import KafkaProducer
from kafka.admin import KafkaAdminClient, NewTopic

address = sys.argv[1]
admin = KafkaAdminClient(bootstrap_servers=address)
admin.create_topics([NewTopic("ten", 1, 1), NewTopic("keyed", 7, 1)])
producer = KafkaProducer(bootstrap_servers=address)
for number in range(10):
    producer.send("ten", str(number).encode(), partition=0).get(300)
producer.close()
