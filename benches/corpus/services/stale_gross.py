"""Wrong: it logs an invalid amount and goes on, so that order is charged the gross price of the order before."""
# Faults: unusual
from service import *

gross = None


def handle(_, order):
    global gross
    if not isinstance(order.get("id"), str):
        return
    amount = order.get("amount")
    if type(amount) is int and 0 < amount <= 10000:
        gross = amount * 120
    else:
        print("invalid amount", order)
    if gross is not None:
        retry(call, "POST", "http://pay/charges", {"order": order["id"], "gross_cents": gross})


consume("billing", ["orders"], handle)
