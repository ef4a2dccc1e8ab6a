"""Faust as the survey's consumer. Its worker handles SIGTERM."""

import asyncio
import os
import sys

import faust

brokers = [f"kafka://{it}" for it in os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")]
app = faust.App("billing", broker=brokers, consumer_auto_offset_reset="earliest")


@app.agent(app.topic("orders", value_serializer="raw"))
async def charge(orders):
    async for order in orders:
        await asyncio.sleep(0.1)
        print(f"charged {order.decode()}", file=sys.__stdout__, flush=True)  # the worker redirects sys.stdout to its log


sys.argv[1:] = ["worker", "--without-web"]
app.main()
