"""Correct: it stores the latest state of each door, which returns to an earlier value. A zombie may store an old one late."""
# Faults: pause
from service import *

consume("doors", ["doors"], lambda _, event: retry(call, "PUT", f"http://building/doors/{event['door']}", {"state": event["state"]}))
