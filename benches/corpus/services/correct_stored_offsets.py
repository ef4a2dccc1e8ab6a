"""Correct: one script stores the invoice and the partition's offset, and skips what is not beyond that offset."""
# Faults: malformed,duplicate,kill
from service import *

SCRIPT = """if tonumber(redis.call('HGET', 'offsets', ARGV[1]) or -1) >= tonumber(ARGV[2]) then return 0 end
redis.call('SET', KEYS[1], ARGV[3]) redis.call('HSET', 'offsets', ARGV[1], ARGV[2]) return 1"""


def handle(record):
    try:
        order = json.loads(record.value())
    except (TypeError, ValueError):
        return print("skipping a bad record")
    retry(redis, "EVAL", SCRIPT, 1, "invoice:" + order["id"], record.partition(), record.offset(), order["amount"])


consume_records("billing", ["orders"], handle)
