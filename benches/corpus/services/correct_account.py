"""Correct at least once: each order gives its account a new licence key, and adds to what it has paid."""
# Faults: kill
import uuid

from service import *


def handle(_, order):
    retry(redis, "HSET", "account:" + order["account"], "licence", str(uuid.uuid4()))
    retry(redis, "HINCRBY", "account:" + order["account"], "paid", order["amount"])


consume("billing", ["orders"], handle)
