"""The true verdicts of one trial, computed from ledgers alone.

The programs write these lines to standard error, unbuffered:

    LEDGER got GROUP TOPIC PARTITION OFFSET      the client returned this record to the application
    LEDGER did GROUP ID[,ID...]                  the application did the work that a line reports, printed or in a file
    LEDGER fetched ID                            this record reached the member's client
    LEDGER storing METHOD KEY VALUE              the member's next such request carries this order or total
    LEDGER saved KEY TOTAL                       the application replaced the file with this total
    LEDGER summed ID TOTAL TAG                   the total that it computed for this order is the sum of the orders in the tag
    LEDGER sent ID KEY                           a producer sent this order for the first time
    LEDGER acked ID                              its client reported success
    LEDGER log TOPIC PARTITION OFFSET ID KEY     the auditor, a read_committed consumer, read this record
    LEDGER published ID TOTAL                    that record has this total

A caller cannot know whether a request without a response did its work, so the ledger of an HTTP service is its access
log. That of a web service's caller is the status of each response. Nothing else in a trace is read.
"""

import json
import re
from collections import Counter, defaultdict, namedtuple

from shapes import AMOUNT, DUPLICATED, LOST, REORDERED

Write = namedtuple("Write", "key value by_zombie")


class Ledger:
    def __init__(self, trace):
        self.got = set()
        self.did = defaultdict(list)
        self.sent = {}
        self.acked = set()
        self.calls = defaultdict(list)
        self.accepted = set()
        self.fetched_last_by = {}
        self.storing = {}
        self.writes = []
        self.saved = {}
        self.summed = {}
        self.published = []
        self.places = defaultdict(dict)
        for event in map(json.loads, trace):
            if event.get("event") == "printed" and event["line"].startswith("LEDGER "):
                self.enter(event["node"], *event["line"].split()[1:])
            elif event.get("event") == "called" and event["has_worked"]:
                self.serve(event["node"], event["caller"], *event["request"].split()[:2])
            elif event.get("event") == "responded" and event["status"].get("Ok") == 200:
                self.accepted.add(f"order-{event['request']}")

    def serve(self, service, member, method, target):
        if method == "POST":
            tag = re.search(r"ledger=(x[0-9a-f]+)", target)
            self.calls[service] += untag(tag[1]) if tag else [None]
        elif method in ("PUT", "DELETE"):
            key = target.rpartition("/")[2]
            value = self.storing[member, method, key]
            self.writes.append(Write(key, value, self.fetched_last_by.get(value, member) != member))

    def enter(self, member, entry, *fields):
        match entry, fields:
            case "got", (group, topic, partition, offset):
                self.got.add((group, topic, int(partition), int(offset)))
            case "did", (group, ids):
                self.did[group] += ids.split(",")
            case "fetched", (order,):
                self.fetched_last_by[order] = member
            case "storing", (method, key, value):
                self.storing[member, method, key] = value
            case "saved", (key, total):
                self.saved[key] = total
            case "summed", (order, total, tag):
                self.summed[order, total] = untag(tag)
            case "published", (order, total):
                self.published.append((order, self.summed[order, total]))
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

    def done(self, group, output):
        """Returns the entries of an output, in order and with repetitions. Each is ID, or ID/ITEM."""
        if output.kind == "topic":
            # Every program keeps the key, so the outputs of a key are in one partition.
            entries = [entry for entry, _ in self.log(output.name) if entry.endswith("/failed") == bool(output.suffix)]
            return [entry.removesuffix(output.suffix) for entry in entries]
        return self.calls[output.name] if output.kind == "call" else self.did[group]

    def group_verdicts(self, group, shape):
        """Returns what violates each guarantee of a group. A guarantee with nothing to check is left out."""
        orders = dict(self.log("orders"))
        diverted = [order for output in shape.outputs if output.rule == "diverted" for order in self.done(group, output)]
        usual = [set(self.done(group, output)) for output in shape.outputs if output.rule == "each"]
        verdicts = {"no-skip": self.skipped(group)}
        for output in shape.outputs:
            match output.rule:
                case "each":
                    found = judge_entries(orders, shape.owes, self.done(group, output), diverted, set.intersection(*usual))
                case "latest":
                    found = judge_store(orders, self.writes)
                case "count":
                    found = judge_numbers({"calls": len(orders)}, {"calls": len(self.done(group, output))})
                case "total":
                    totals = self.saved if output.kind == "file" else {write.key: write.value for write in self.writes}
                    found = judge_numbers({key: count * AMOUNT for key, count in Counter(orders.values()).items()}, totals)
                case "running":
                    found = judge_running_totals(orders, self.done(group, output), self.published)
                case "diverted":
                    continue
            for guarantee, violations in found.items():
                verdicts.setdefault(guarantee, []).extend(violations)
        return verdicts

    def caller_verdicts(self, shape):
        """A request owes all outputs if it was accepted, or if it has any."""
        outputs = [Counter(self.done(None, output)) for output in shape.outputs]
        due = sorted(self.accepted.union(*outputs))
        return {LOST: [order for order in due if any(counts[order] == 0 for counts in outputs)],
                DUPLICATED: [order for order in due if any(counts[order] > 1 for counts in outputs)]}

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


def untag(tag):
    return bytes.fromhex(tag.removeprefix("x")).decode().split(",")


def judge_entries(orders, owes, done, diverted, complete):
    """A diversion takes the place of the rest of the work, so an order that has it and is `complete` is there twice."""
    counts = Counter(done) | Counter(diverted + [order for order in done if order in complete])
    owed = [entry for order in orders for entry in owes(order)]
    if unexpected := counts.keys() - set(owed):
        raise ValueError(f"no order owes {unexpected}")
    # Each kind of effect has to be in order, and not only an order's first.
    by_item = defaultdict(list)
    for order, _, item in (entry.partition("/") for entry in done):
        by_item[item].append(order)
    return {
        LOST: [entry for entry in owed if counts[entry] == 0],
        DUPLICATED: [entry for entry in owed if counts[entry] > 1],
        REORDERED: [order for sequence in by_item.values() for order in overtaken(orders, sequence)],
    }


def judge_running_totals(orders, done, published):
    """Each order owes one total, in which it and each earlier order of its key count once."""
    found = judge_entries(orders, lambda order: [order], done, diverted=[], complete=set())
    for order, summands in published:
        story = [other for other, key in orders.items() if key == orders[order]]
        counts = Counter(summands)
        found[LOST] += [f"the total of {order} lacks {other}" for other in story[:story.index(order) + 1] if not counts[other]]
        found[DUPLICATED] += [f"the total of {order} repeats {other}" for other in story if counts[other] > 1]
    return found


def judge_store(orders, writes):
    """Each key must end with its last record. A write that is repeated or superseded leaves no trace."""
    lost, stale = [], []
    for key, right in {key: order for order, key in orders.items()}.items():
        history = [write for write in writes if write.key == key]
        if not history:
            if not right.startswith("tombstone:"):
                lost.append(key)
        elif history[-1].value != right:
            # If the right value never arrived, it is lost, and nothing has overtaken it.
            was_right = any(write.value == right for write in history)
            stale += [key] * was_right
            # No consumer can keep a zombie from undoing finished work; only the store could.
            if not (history[-1].by_zombie and was_right):
                lost.append(key)
    return {LOST: lost, DUPLICATED: [], REORDERED: stale}


def judge_numbers(owed, actual):
    """Without ids there is no order, and a loss and a duplicate cancel out."""
    excess = {name: int(actual.get(name, 0)) - number for name, number in owed.items()}
    return {
        LOST: [f"{name} {number:+}" for name, number in excess.items() if number < 0],
        DUPLICATED: [f"{name} {number:+}" for name, number in excess.items() if number > 0],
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
