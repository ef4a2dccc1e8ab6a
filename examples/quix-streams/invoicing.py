"""Writes an invoice for each order, and numbers the invoices of each customer."""

import os

from quixstreams import Application

app = Application(
    broker_address=os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    consumer_group="invoicing",
    auto_offset_reset="earliest",
    consumer_extra_config={"session.timeout.ms": 6000, "heartbeat.interval.ms": 2000},
)


def invoice(order, state):
    number = state.get("invoices", 0) + 1
    state.set("invoices", number)
    return {"order": order["id"], "number": number, "total": order["amount"]}


app.dataframe(app.topic("orders")).apply(invoice, stateful=True).to_topic(app.topic("invoices"))
app.run()
