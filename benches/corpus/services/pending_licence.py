"""Wrong: after a retry a licence lasts an hour instead of 30 minutes. A later write of its entry keeps that time."""
from service import *


def handle(_, order):
    key, seconds = f"licence:{order['id']}", 3600 if ship(order) else 1800
    retry(redis, "HSET", key, "state", "pending", "expires", time.strftime("%F %T", time.gmtime(time.time() + seconds)))
    retry(redis, "HSET", key, "state", "active")


consume("billing", ["orders"], handle)
