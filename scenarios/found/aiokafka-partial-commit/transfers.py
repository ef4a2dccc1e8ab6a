"""Writes three transfers, each as a debit and a credit in one transaction. The last credit is too large for its topic."""

import asyncio
import os

from aiokafka import AIOKafkaProducer


async def main():
    async with AIOKafkaProducer(bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"], transactional_id="bank") as producer:
        for i, size in enumerate([10, 10, 2000]):
            async with producer.transaction():
                await producer.send("debits", f"transfer-{i}".encode())
                await producer.send("credits", f"transfer-{i}".encode(), headers=[("note", bytes(size))])
            print(f"committed transfer-{i}", flush=True)


asyncio.run(main())
