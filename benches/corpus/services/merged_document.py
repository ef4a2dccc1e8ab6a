"""Wrong: it reads a document, merges the record's fields into it, and stores it. A zombie erases the fields of later records."""
# Faults: pause
from service import *


def handle(_, order):
    key = "order:" + order["id"]
    document = json.loads(retry(redis, "GET", key) or "{}")
    retry(redis, "SET", key, json.dumps(document | order["set"]))


consume("billing", ["orders"], handle)
