"""aiokafka 0.15.0: a transaction commits although the broker has rejected one of its records. The control awaits the result."""
import asyncio, sys, uuid
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main(name):
    async with AIOKafkaProducer(transactional_id=name, max_request_size=3_000_000) as producer, producer.transaction():
        send = producer.send_and_wait if "control" in sys.argv else producer.send
        await send(name, key=b"debit")
        await send(name, key=b"credit", value=bytes(2_000_000))  # More than the broker's message.max.bytes.
    async with AIOKafkaConsumer(name, isolation_level="read_committed", auto_offset_reset="earliest") as consumer:
        batches = await consumer.getmany(timeout_ms=10_000)
        print("committed", [record.key.decode() for batch in batches.values() for record in batch])

asyncio.run(main(str(uuid.uuid4())))
