"""Wrong: it reads a total, ships, and stores the sum. A zombie erases the payments that its successor has added."""
# Faults: pause
from service import *


def handle(_, order):
    key = "paid:" + order["account"]
    paid = int(retry(redis, "GET", key) or 0)
    ship(order)
    retry(redis, "SET", key, paid + order["amount"])


consume("billing", ["orders"], handle)
