"""The true verdicts of one trial, computed from ledgers alone.

The programs write these lines to standard error, unbuffered:

    LEDGER got GROUP TOPIC PARTITION OFFSET      the client returned this record to the application
    LEDGER did GROUP ID[,ID...]                  the application did the work that its printed line reports
    LEDGER sent ID KEY                           a producer sent this order for the first time
    LEDGER acked ID                              its client reported success
    LEDGER log TOPIC PARTITION OFFSET ID KEY     the auditor, a read_committed consumer, read this record

A caller cannot know whether a request without a response did its work, so the ledger of an HTTP service is its access
log. Nothing else in a trace is read.
"""

import json
import re
from collections import Counter, defaultdict


class Ledger:
    def __init__(self, trace):
        self.got = set()
        self.did = defaultdict(list)
        self.sent = {}
        self.acked = set()
        self.calls = []
        self.places = defaultdict(dict)
        for event in map(json.loads, trace):
            if event.get("event") == "printed" and event["line"].startswith("LEDGER "):
                self.enter(*event["line"].split()[1:])
            elif event.get("event") == "called" and event["has_worked"]:
                tag = re.search(r"ledger=x([0-9a-f]+)", event["request"])[1]
                self.calls += bytes.fromhex(tag).decode().split(",")

    def enter(self, entry, *fields):
        match entry, fields:
            case "got", (group, topic, partition, offset):
                self.got.add((group, topic, int(partition), int(offset)))
            case "did", (group, ids):
                self.did[group] += ids.split(",")
            case "sent", (order, key):
                self.sent[order] = key
            case "acked", (order,):
                self.acked.add(order)
            case "log", (topic, partition, offset, order, key):
                self.places[topic][int(partition), int(offset)] = order, key
            case _:
                raise ValueError(f"not a ledger entry: {entry} {fields}")

    def log(self, topic):
        """Returns the id and key of each committed record, in the order of each partition."""
        return [record for _, record in sorted(self.places[topic].items())]

    def done(self, group, effect):
        """Returns the ids of the orders that have an effect, in order and with repetitions."""
        if effect.kind == "line":
            return self.did[group]
        return self.calls if effect.kind == "call" else [order for order, _ in self.log(effect.declared)]

    def group_verdicts(self, group, effects):
        """Returns the orders that violate each guarantee of a group."""
        orders = dict(self.log("orders"))
        required = [Counter(self.done(group, effect)) for effect in effects if not effect.alternative]
        alternatives = [Counter(self.done(group, effect)) for effect in effects if effect.alternative]

        def outcomes(order):
            return all(count[order] for count in required) + sum(count[order] > 0 for count in alternatives)

        return {
            "effect-at-least-once": [order for order in orders if outcomes(order) == 0],
            "effect-at-most-once": [order for order in orders if outcomes(order) > 1
                                    or any(count[order] > 1 for count in required + alternatives)],
            "effects-in-key-order": [order for effect in effects if not effect.alternative
                                     for order in overtaken(orders, self.done(group, effect))],
            "no-skip": self.skipped(group),
        }

    def skipped(self, group):
        """Returns the orders that a group never received, although it received a later one of their partition."""
        last = defaultdict(int)
        for receiver, topic, partition, offset in self.got:
            if (receiver, topic) == (group, "orders"):
                last[partition] = max(last[partition], offset)
        return [order for (partition, offset), (order, _) in sorted(self.places["orders"].items())
                if offset < last[partition] and (group, "orders", partition, offset) not in self.got]

    def producer_verdicts(self):
        """Returns the orders that violate each guarantee of the real producer."""
        appended = [order for order, _ in self.log("orders")]
        return {
            "acked-records-survive": sorted(self.acked - set(appended)),
            "no-duplicate-append": [order for order, count in Counter(appended).items() if count > 1],
            "key-order": overtaken(self.sent, appended),
        }


def overtaken(keys, sequence):
    """Returns the ids that first occur in `sequence` after a later id of their key. `keys` has the right order."""
    rank = {order: index for index, order in enumerate(keys)}
    latest = defaultdict(int)
    late = []
    for order in dict.fromkeys(sequence):
        if rank[order] < latest[keys[order]]:
            late.append(order)
        latest[keys[order]] = max(latest[keys[order]], rank[order])
    return late
