"""aiokafka in each role of the survey."""

import asyncio
import os
import random
import signal
import sys
from functools import partial

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener

BROKERS = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
GROUP = {"bootstrap_servers": BROKERS, "group_id": "billing", "auto_offset_reset": "earliest"}
stopping = asyncio.Event()


async def consume():
    async with AIOKafkaConsumer("orders", **GROUP) as consumer:
        while not stopping.is_set():
            try:
                async with asyncio.timeout(5):  # so that an idle program notices SIGTERM
                    record = await consumer.getone()
            except TimeoutError:
                continue
            await asyncio.sleep(0.1)
            print(f"charged {record.value.decode()}", flush=True)


def report(value, future):
    if future.exception():
        print(f"failed to send {value}: {future.exception()!r}", file=sys.stderr)
    else:
        print(f"confirmed {value}", flush=True)


async def produce(**config):
    run = os.urandom(4).hex()
    async with AIOKafkaProducer(bootstrap_servers=BROKERS, **config) as producer:
        for i in range(40):
            if stopping.is_set():
                break
            value = f"order-{run}-{i}"
            future = await producer.send("orders", value.encode(), f"customer-{i % 5}".encode())
            future.add_done_callback(partial(report, value))
            if i % 10 != 8:
                await asyncio.sleep(0.1)


class WaitForTransaction(ConsumerRebalanceListener):
    """aiokafka rebalances in the background. Its documentation holds that back with a lock."""

    def __init__(self):
        self.lock = asyncio.Lock()

    async def on_partitions_revoked(self, revoked):
        async with self.lock:
            pass

    async def on_partitions_assigned(self, assigned):
        pass


async def pipeline(aborts=False):
    """Any exception ends the process, and its successor starts at the committed offsets.

    Like the example in aiokafka's documentation, it leaves it to the commit to report a failed send.
    """
    producer = AIOKafkaProducer(bootstrap_servers=BROKERS, transactional_id=os.environ["MEMBER"])
    consumer = AIOKafkaConsumer(**GROUP, enable_auto_commit=False, isolation_level="read_committed")
    listener = WaitForTransaction()
    consumer.subscribe(["orders"], listener=listener)
    async with producer, consumer:
        while not stopping.is_set():
            # getmany() waits for a rebalance, so it would deadlock under the lock.
            fetched = await consumer.getmany(timeout_ms=1000, max_records=1)
            async with listener.lock:
                for partition, [record] in fetched.items():
                    if aborts and random.random() < 0.5:
                        await producer.begin_transaction()
                        await producer.send("invoices", record.value, record.key)
                        await asyncio.sleep(random.uniform(0.001, 0.06))
                        await producer.abort_transaction()
                    async with producer.transaction():
                        await asyncio.sleep(0.1)
                        await producer.send("invoices", record.value, record.key)
                        await producer.send_offsets_to_transaction({partition: record.offset + 1}, "billing")


async def main():
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    roles = {"consumer": consume, "producer": produce, "idempotent": partial(produce, enable_idempotence=True),
             "pipeline": pipeline, "aborting": partial(pipeline, aborts=True)}
    await roles[sys.argv[-1]]()


asyncio.run(main())
