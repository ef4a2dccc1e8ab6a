"""Wrong: after a retry it adds a cost twice. Each cost is a random fraction, like a measurement."""
# Faults: error
import random

from service import *


def handle(_, order):
    retry(redis, "HINCRBYFLOAT", "account", "cost", (5 + random.random()) * (2 if ship(order) else 1))
    retry(redis, "HINCRBY", "account", "orders", 1)


consume("billing", ["orders"], handle)
