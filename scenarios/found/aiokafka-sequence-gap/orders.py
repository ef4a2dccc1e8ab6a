"""Sends an order every five seconds with an idempotent producer, and reports each result."""

import asyncio
import os

from aiokafka import AIOKafkaProducer
from aiokafka.errors import KafkaError


async def main():
    # With the default request_timeout_ms, the outage must last for more than 40 seconds.
    servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    async with AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True, request_timeout_ms=2000) as producer:
        for i in range(8):
            try:
                await producer.send_and_wait("orders", f"order-{i}".encode())
                print(f"confirmed order-{i}", flush=True)
            except KafkaError as error:
                print(f"failed to send order-{i}: {error!r}", flush=True)
            await asyncio.sleep(5)


asyncio.run(main())
