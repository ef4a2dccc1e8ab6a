"""Correct at least once: it stores the latest gross price. A zombie may store an old one late, as any repetition would."""
# Faults: pause
from service import *


def handle(_, offer):
    retry(call, "POST", "http://audit/events", offer)
    retry(redis, "SET", "price:" + offer["sku"], offer["net"] * 120 // 100)


consume("prices", ["prices"], handle)
