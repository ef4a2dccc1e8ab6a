"""Correct: a script gives each order the next invoice number, once and without gaps. The invoice is put under that number."""
# Faults: error,kill
from service import *

SCRIPT = """local number = redis.call('GET', KEYS[1])
if not number then number = redis.call('INCR', 'sequence') redis.call('SET', KEYS[1], number) end return tonumber(number)"""


def handle(_, order):
    number = int(retry(redis, "EVAL", SCRIPT, 1, "number:" + order["id"]))
    retry(call, "PUT", f"http://books/invoices/{number}", {"order": order["id"], "amount": order["amount"]})


consume("billing", ["orders"], handle)
