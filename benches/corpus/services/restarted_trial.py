"""Wrong: the retry path overwrites the start of an account's free trial, so the trial begins again."""
# Faults: error
from service import *


def handle(_, order):
    key, now = "account:" + order["account"], int(time.time())
    if ship(order):
        now = int(time.time())
        retry(redis, "HSET", key, "trial_start", now, "last_order", order["id"])
    else:
        retry(redis, "HSETNX", key, "trial_start", now)
        retry(redis, "HSET", key, "last_order", order["id"])


consume("billing", ["orders"], handle)
