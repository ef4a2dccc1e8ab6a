"""Wrong: the dead letter of an order without an amount has one, so a replay would charge it."""
# Faults: unusual
from service import *


def handle(_, order):
    if type(order.get("amount")) is not int:
        return retry(send, "orders-dlq", order["id"], {"error": "invalid order", "record": {"amount": 25} | order})
    retry(call, "POST", "http://pay/charges", {"order": order["id"], "amount": order["amount"]})


consume("billing", ["orders"], handle)
