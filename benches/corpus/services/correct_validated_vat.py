"""Correct: it validates an order, and charges it with VAT. An invalid one gets a dead letter with the reason."""
# Faults: unusual
from service import *


def handle(_, order):
    id, amount = order.get("id"), order.get("amount")
    if not (isinstance(id, str) and id and type(amount) is int and 0 < amount <= 10000):
        return retry(send, "orders-dlq", str(id), {"error": "invalid order", "record": order})
    retry(call, "POST", "http://pay/charges", {"order": id, "net_cents": amount * 100, "vat_cents": amount * 20})


consume("billing", ["orders"], handle)
