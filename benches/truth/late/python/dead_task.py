"""An asyncio web service that books a shipment for each order in a background task, and answers
health checks. One instance runs.

The bug: nothing watches the task. If a commit fails because the member has lost its session, the
exception ends the task silently. The process stays healthy, and never handles another order.
"""

import asyncio
import os

from aiokafka import AIOKafkaConsumer, TopicPartition

from common import BROKERS, BUG, log, post


async def ship(consumer):
    async for order in consumer:
        while await asyncio.to_thread(post, "carrier", "/shipments", order.value) is None:
            await asyncio.sleep(1)
        await consumer.commit({TopicPartition(order.topic, order.partition): order.offset + 1})


def exit_with(task):
    log(f"the consumer task has ended: {task.cancelled() or task.exception()!r}")
    os._exit(1)


async def health(reader, writer):
    await reader.readuntil(b"\r\n\r\n")
    writer.write(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
    writer.close()


async def main():
    consumer = AIOKafkaConsumer(
        "orders", bootstrap_servers=BROKERS, group_id="billing", auto_offset_reset="earliest", enable_auto_commit=False,
        session_timeout_ms=8000, heartbeat_interval_ms=2000, fetch_max_wait_ms=1000, retry_backoff_ms=1000)
    try:
        await consumer.start()
    except Exception as error:
        log(f"cannot start: {error!r}")
        os._exit(1)
    task = asyncio.create_task(ship(consumer))
    if not BUG:
        task.add_done_callback(exit_with)
    server = await asyncio.start_server(health, "0.0.0.0", 8080)
    await server.serve_forever()


asyncio.run(main())
