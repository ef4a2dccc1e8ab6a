"""FastStream as a consumer, over aiokafka."""

import asyncio
import os

from faststream import FastStream
from faststream.kafka import KafkaBroker

broker = KafkaBroker(os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(","), logger=None)


@broker.subscriber("orders", group_id="billing", auto_offset_reset="earliest")
async def charge(order: str):
    await asyncio.sleep(0.1)
    print("charged", order, flush=True)


asyncio.run(FastStream(broker, logger=None).run())
