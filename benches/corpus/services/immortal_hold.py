"""Wrong: SETNX and EXPIRE are two commands. After a crash between them, the hold on a seat never expires."""
# Faults: kill
from service import *


def handle(_, order):
    key = "hold:" + order["id"]
    if retry(redis, "SETNX", key, "held") == "1":
        retry(redis, "EXPIRE", key, 900)
    retry(call, "POST", "http://pay/charges", {"order": order["id"], "amount": order["amount"]})


consume("billing", ["orders"], handle)
