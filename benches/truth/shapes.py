"""The shapes of service, and the scenario file of each."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field

RECORDS = 60
AMOUNT = 25  # of every order that is added to a total

LOST = "effect-at-least-once"
DUPLICATED = "effect-at-most-once"
REORDERED = "effects-in-key-order"
GROUP_GUARANTEES = [LOST, DUPLICATED, REORDERED, "no-skip"]
PRODUCER_GUARANTEES = ["acked-records-survive", "no-duplicate-append", "key-order"]

TEXT = "order-{i}"
NUMERIC = '{"id": {i}, "customer": {i%5}, "quantity": {i%3}, "amount": 25}'
WIDE = '{"id": {id}, "customer": {i%5}, "quantity": {i%3}, "amount": 25}'
ITEMS = ["lamp", "desk", "chair"]
BASKETS = [json.dumps({"id": "order-{i}", "items": ITEMS[:n + 1]}) for n in range(3)]
UUID = '{"id": "{uuid}", "customer": {i%5}, "amount": 25}'
# The amounts of a customer differ, so that a lost order and a repeated one rarely cancel out.
PRICED = '{"id": "{uuid}", "amount": 1{i%7}}'
LONG = '{"text": "' + " ".join(f"word{n}" for n in range(800)) + '", "id": "{uuid}"}'


@dataclass
class Output:
    """What the ledger must know about an output. The scenario does not declare it."""

    kind: str  # line, file, topic or call
    name: str = None  # of the topic or the service
    rule: str = "each"  # each, diverted, latest, count, total or running; see README.md
    suffix: str = ""  # of its entries in the ledger, if its topic has another output too


CHARGED = Output("line")
INVOICED = Output("topic", "invoices")
POSTED = Output("call", "payments")
STORED = Output("call", "search", "latest")
SAVED = Output("file", rule="total")
BALANCES = Output("topic", "balances", "running")


def unless_empty(order):
    return [order] if int(order) % 3 else []


def each_item(order):
    return [f"{order}/{item}" for item in ITEMS[:int(order.removeprefix("order-")) % 3 + 1]]


def go(name):
    return ["bin/truth", name]


def python(name):
    return ["venv/bin/python3", f"python/{name}.py"]


def node(name):
    return ["node", f"node/{name}.js"]


@dataclass
class Shape:
    name: str
    breaks: str  # the guarantee that the bug violates and the correct twin keeps
    consumer: list = None
    outputs: list = field(default_factory=lambda: [CHARGED])
    value: str | list = TEXT  # a template, or samples
    owes: Callable = lambda order: [order]  # the ledger's entries for an order, in each output
    waived: str = None  # the outputs that the ledger does not cover
    permit: dict = field(default_factory=dict)  # the alternatives of its contract
    server: list = None  # a web service in place of the consumer, with a caller in place of the producer
    keys: int = 5
    tombstones: int = 0  # this many keys are deleted after the last order
    returning: int = 0  # this many of those then get another order
    producer: list = None  # a real program in place of the simulated producer
    unique: bool = False  # the scenario declares that the real producer sends no equal records on purpose
    members: int = 2
    partitions: int = 3
    topics: list = field(default_factory=lambda: ["orders"])  # the consumer's input
    services: dict = field(default_factory=dict)
    steps: list = field(default_factory=list)
    idle: str = "30s"  # longer than the program's longest timer; the default would cost CPU time after each loss

    @property
    def language(self):
        return {"bin/truth": "Go", "node": "Node"}.get((self.consumer or self.producer or self.server)[0], "Python")

    def claims(self):
        """Returns the guarantees that are compared, each with its subject."""
        return ([(name, "billing") for name in GROUP_GUARANTEES if self.consumer]
                + [(name, "shop") for name in [LOST, DUPLICATED] if self.server]
                + [(name, "shop") for name in PRODUCER_GUARANTEES if self.producer])


BROKERS = ["b1", "b2", "b3"]
FLAKY = {"fails": 0.15}
FAILING = {"fails": 0.35}
# The responses of all brokers are lost for a while, after they have appended a record.
LOST_RESPONSES = [
    {"id": "lost", "when": "appended", "of": "orders", "count": 10, "do": "network-partition",
     "links": [f"{broker} -> shop" for broker in BROKERS], "for": "3s"},
    {"after": "lost", "wait": "2500ms", "do": "reset", "links": [f"shop <-> {broker}" for broker in BROKERS]},
]
# A leader is cut off from its followers, and then crashes.
LOST_LEADER = [
    {"id": "cut", "when": "appended", "of": "orders", "count": 10, "do": "network-partition", "links": ["b1 <-> b2", "b1 <-> b3"], "for": "2s"},
    {"id": "crash", "after": "cut", "wait": "1900ms", "do": "crash", "node": "b1"},
    {"after": "crash", "wait": "15s", "do": "restart", "node": "b1"},
]

SHAPES = [
    Shape("commit-first", LOST, go("commit-first")),
    Shape("batch-line", LOST, go("batch-line"), value=WIDE, idle="2m"),
    Shape("batch-call", LOST, go("batch-call"), [POSTED], UUID, services={"payments": FLAKY}),
    Shape("http-retry", DUPLICATED, go("http-retry"), [POSTED], NUMERIC,
          services={"payments": {"fails": 0.1, "loses-responses": 0.05, "idempotency-key": "X-Request-Id"}}),
    Shape("transactions", DUPLICATED, go("transactions"), [INVOICED], UUID),
    Shape("topic-ack", LOST, go("topic-ack"), [INVOICED]),
    Shape("dead-letter", LOST, go("dead-letter"), [POSTED, Output("topic", "orders-dlq", "diverted")], UUID,
          services={"payments": FLAKY}, permit={"topic orders-dlq": {}}),
    Shape("failed-result", LOST, go("failed-result"), [POSTED, INVOICED, Output("topic", "invoices", "diverted", "/failed")], UUID,
          services={"payments": FAILING}, permit={"topic invoices": {'content."value.status"': "failed"}}),
    Shape("second-provider", LOST, go("second-provider"), [POSTED, Output("call", "spare", "diverted")], WIDE,
          services={"payments": FAILING, "spare": FAILING}, permit={"POST spare/*": {"instead-of": "POST payments/charges"}}),
    Shape("web-second-call", LOST, outputs=[POSTED, Output("call", "stock")], server=go("web-second-call"),
          services={"payments": {"idempotency-key": "X-Request-Id"}, "stock": {**FLAKY, "idempotency-key": "X-Request-Id"}}, idle="2m"),
    Shape("web-early-response", LOST, outputs=[INVOICED], server=go("web-early-response")),
    Shape("filter", LOST, go("filter"), [INVOICED], NUMERIC, owes=unless_empty),
    Shape("line-items", LOST, go("line-items"), [POSTED], BASKETS, owes=each_item, services={"payments": FLAKY}),
    # Only the last write of a key decides its final value, so more keys give a bug more chances.
    Shape("upsert", LOST, go("upsert"), [STORED], UUID, keys=20, services={"search": FLAKY}),
    Shape("tombstones", LOST, go("tombstones"), [STORED], WIDE, keys=20, tombstones=10, services={"search": FAILING}),
    Shape("save-delete-save", LOST, go("save-delete-save"), [STORED], UUID, keys=20, tombstones=20, returning=15,
          services={"search": FAILING}),
    Shape("totals-file", DUPLICATED, go("totals-file"), [SAVED], UUID, members=1),
    Shape("totals-put", LOST, go("totals-put"), [SAVED, Output("call", "search", "total")], UUID, members=1,
          services={"search": FAILING}),
    Shape("running-total", LOST, go("running-total"), [BALANCES], UUID, members=1, waived="file *"),
    Shape("write-behind", LOST, go("write-behind"), [BALANCES], PRICED, members=1, waived="file *"),
    Shape("repeated-increment", DUPLICATED, go("repeated-increment"), [BALANCES], UUID, members=1, waived="file *"),
    Shape("anonymous-calls", LOST, go("anonymous-calls"), [Output("call", "payments", "count")], UUID,
          services={"payments": FLAKY}),
    Shape("file-lines", LOST, go("file-lines"), [Output("file")], WIDE),
    Shape("retry-topic", LOST, go("retry-topic"), value=UUID, topics=["orders", "orders-retry"], services={"rates": FAILING}),
    Shape("two-effects", LOST, go("two-effects"), [CHARGED, INVOICED]),
    Shape("inbox", LOST, go("inbox"), value=UUID, members=1, waived="file inbox*"),
    Shape("outbox", LOST, go("outbox"), [INVOICED], members=1, partitions=1, waived="file *"),
    Shape("key-workers", REORDERED, go("key-workers"), value=NUMERIC),
    Shape("two-groups", LOST, go("two-groups")),
    Shape("slow-handler", LOST, go("slow-handler"), members=1, services={"rates": FAILING}, idle="2m"),
    Shape("protobuf", LOST, go("protobuf"), producer=go("protobuf-shop")),
    Shape("binary-mirror", LOST, go("binary-mirror"), [Output("topic", "archive")], producer=go("binary-shop")),
    Shape("own-resend", "no-duplicate-append", producer=go("own-resend"), unique=True, steps=LOST_RESPONSES),
    Shape("unsafe-retries", "no-duplicate-append", producer=go("unsafe-retries"), steps=LOST_RESPONSES),
    Shape("auto-commit-pool", LOST, python("auto_commit_pool"), value=NUMERIC),
    Shape("abort-rewind", LOST, python("abort_rewind"), [INVOICED], NUMERIC, services={"rates": FLAKY}),
    Shape("long-payload", LOST, python("long_payload"), value=LONG, services={"rates": FLAKY}),
    Shape("acks-one", "acked-records-survive", producer=python("acks_one"), steps=LOST_LEADER),
    Shape("not-awaited", LOST, node("not-awaited"), [POSTED], NUMERIC, members=1, services={"payments": FLAKY}),
    Shape("copied-headers", LOST, node("copied-headers"), [INVOICED], UUID, members=1),
    Shape("client-retries", "no-duplicate-append", producer=node("client-retries"), steps=LOST_RESPONSES),
]


def output_topics(shape):
    return list(dict.fromkeys(output.name for output in shape.outputs if output.kind == "topic"))


def system(shape):
    """Returns the tables of the cluster, the workload and the programs, each with its header."""
    records = {"topic": "orders", "every": "100ms", "key": f"customer-{{i%{shape.keys}}}"}
    shop = {"program": shape.producer, "unique": shape.unique} if shape.producer else {
        **records, "records": RECORDS, "samples" if isinstance(shape.value, list) else "value": shape.value}
    caller = {"call": "POST http://billing:8000/orders", "requests": RECORDS, "start": "5s", "every": "100ms", "retries": 20,
              "body": '{"id": "order-{i}", "amount": 25}'}
    tables = [
        ("[run]", {"idle-timeout": shape.idle}),
        ("[cluster]", {"brokers": 3, "config": {"group.initial.rebalance.delay.ms": 500}}),
        *((f"[topics.{topic}]", {"partitions": shape.partitions, "replication-factor": 3, "config": {"min.insync.replicas": 2}})
          for topic in dict.fromkeys(shape.topics + ["orders"] + output_topics(shape))),
        ("[callers.shop]", caller) if shape.server else ("[producers.shop]", shop),
    ]
    if shape.server:
        tables.append(("[servers.billing]", {"program": shape.server, "port": 8000}))
    if shape.tombstones:
        tables.append(("[producers.eraser]", {**records, "records": shape.tombstones, "tombstones": True,
                                              "start": {"when": "done", "of": "shop"}}))
    if shape.returning:
        tables.append(("[producers.kiosk]", {**shop, "records": shape.returning, "start": {"when": "done", "of": "eraser"}}))
    if shape.consumer:
        group = {"topics": shape.topics, "members": shape.members, "program": shape.consumer,
                 "env": {"MEMBER": "{member}"}, "app": {"restart-after": "1s"}}
        contract = {f'permit."{name}"': {**keys, "reason": "the ledger has it"} for name, keys in shape.permit.items()}
        if CHARGED in shape.outputs:
            contract["require.stdout"] = "at-least-once"
        for name in filter(None, [shape.waived, "rates" in shape.services and "GET rates/*"]):
            contract[f'waive."{name}"'] = "the ledger does not cover it"
        tables += [("[groups.billing]", group), ("[contract.billing]", contract)]
    return tables + [(f"[services.{name}]", {"latency": "100ms..300ms", **keys}) for name, keys in shape.services.items()]


def faults(shape):
    """Returns the steps that are aimed at the work, and the random faults."""
    members = [f"billing/{n + 1}" for n in range(shape.members)]
    tables = [("[[step]]", step) for step in shape.steps]
    if shape.server:
        return tables + [
            ("[[step]]", {"id": "crash", "at": "8s", "do": "crash", "node": "billing"}),
            ("[[step]]", {"after": "crash", "wait": "1s", "do": "restart", "node": "billing"}),
            ("[chaos]", {"faults": ["crash", "pause", "network-partition"], "nodes": BROKERS,
                         "from": "6s", "every": "1s..3s", "for": "200ms..3s", "until": "15s"})]
    if not shape.consumer:
        return tables + [("[chaos]", {"faults": ["crash", "pause", "network-partition"], "nodes": BROKERS,
                                      "from": "6s", "every": "500ms..2s", "for": "200ms..5s", "until": "20s"})]
    # An output without an id does not show that a particular record is processed.
    when, count = ("committed", 3) if shape.outputs[0].rule in ("count", "total") else ("processed", 12)
    return tables + [
        # One crash is certain to come while there is work in hand. The others are random.
        ("[[step]]", {"id": "busy", "when": when, "of": "billing", "count": count, "do": "note", "say": "some orders are done"}),
        *(("[[step]]", {"after": "busy", "wait": wait, "do": action, "node": member})
          for wait, action in [("350ms", "crash"), ("1s", "restart")] for member in members),
        ("[chaos]", {"faults": ["crash", "crash", "pause", "network-partition"], "nodes": members * (6 // shape.members) + BROKERS,
                     "from": "4s", "every": "1s..3s", "for": "200ms..8s", "until": "30s"}),
    ]


def bug(shape):
    buggy = "groups.billing" if shape.consumer else "servers.billing" if shape.server else "producers.shop"
    return "[[variant]]", {"id": "bug", f"set.{buggy}.env.BUG": "yes"}


def scenario(shape, seed):
    """Returns the text of a scenario file. Its base is the correct twin, and its variant `bug` has the bug."""
    audited = ["orders"] + output_topics(shape)
    tables = system(shape)
    dict(tables)["[run]"]["seed"] = seed
    tables += [("[groups.auditor]", {"topics": audited, "program": go("auditor") + audited}),
               ("[contract.auditor]", {'waive."*"': "it only writes the ledger"})]
    claims = [{"guarantee": name, "of": subject, "verdict": "holds"} for name, subject in shape.claims()]
    return render(shape, [*tables, *faults(shape), *(("[[expect]]", claim) for claim in claims),
                          bug(shape), *(("[[variant.expect]]", claim) for claim in claims)])


def render(shape, tables):
    text = f'scenario = 1\ntitle = "{shape.name}"\n'
    for header, table in tables:
        text += f"\n{header}\n" + "".join(f"{key} = {toml(value)}\n" for key, value in table.items())
    return text


def toml(value):
    if isinstance(value, dict):
        return "{ " + ", ".join(f"{key} = {toml(item)}" for key, item in value.items()) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(toml, value)) + "]"
    return json.dumps(value)
