"""Correct: one transaction keeps when an account was first and last seen, renews its expiry, and schedules a reminder."""
# Faults: kill
# Packages: redis
import redis as client

from service import *

store = client.Redis("redis", socket_timeout=10)


def handle(_, order):
    key, now = "session:" + order["account"], int(time.time())
    with store.pipeline() as all:
        all.hsetnx(key, "first_seen", now)
        all.hset(key, mapping={"last_seen": now, "last_order": order["id"]})
        all.expire(key, 86400)
        all.zadd("reminders", {order["id"]: now + 3 * 86400}, nx=True)
        all.execute()


consume("billing", ["orders"], handle)
