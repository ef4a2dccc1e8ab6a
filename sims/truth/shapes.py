"""The shapes of service, and the scenario file of each."""

import json
from dataclasses import dataclass, field

RECORDS = 60

LOST = "effect-at-least-once"
DUPLICATED = "effect-at-most-once"
REORDERED = "effects-in-key-order"
GROUP_GUARANTEES = [LOST, DUPLICATED, REORDERED, "no-skip"]
PRODUCER_GUARANTEES = ["acked-records-survive", "no-duplicate-append", "key-order"]

TEXT = "order-{i}"
NUMERIC = '{"id": {i}, "customer": {i%5}, "quantity": {i%3}, "amount": 25}'
UUID = '{"id": "{uuid}", "customer": {i%5}, "amount": 25}'
LONG = '{"text": "' + " ".join(f"word{n}" for n in range(800)) + '", "id": "{uuid}"}'


@dataclass
class Effect:
    kind: str  # line, topic or call
    declared: str  # as the scenario declares it
    alternative: bool = False


CHARGED = Effect("line", "charged {record}")
INVOICED = Effect("topic", "invoices")
POSTED = Effect("call", "POST http://payments/charges")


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
    effects: list = field(default_factory=lambda: [CHARGED])
    value: str = TEXT
    producer: list = None  # a real program in place of the simulated producer
    unique: bool = False  # the scenario declares that the real producer sends no equal records on purpose
    members: int = 2
    partitions: int = 3
    topics: list = field(default_factory=lambda: ["orders"])  # the consumer's input
    service: dict = field(default_factory=dict)
    steps: list = field(default_factory=list)
    idle: str = "30s"  # longer than the program's longest timer; the default would cost CPU time after each loss

    @property
    def language(self):
        return {"bin/truth": "Go", "node": "Node"}.get((self.consumer or self.producer)[0], "Python")

    def claims(self):
        """Returns the guarantees that are compared, each with its subject."""
        return ([(name, "billing") for name in GROUP_GUARANTEES if self.consumer]
                + [(name, "shop") for name in PRODUCER_GUARANTEES if self.producer])


BROKERS = ["b1", "b2", "b3"]
FLAKY = {"fails": 0.15}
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
    Shape("batch-line", LOST, go("batch-line"), [Effect("line", "stored [{records}]")], NUMERIC, idle="2m"),
    Shape("batch-call", LOST, go("batch-call"), [POSTED], UUID, service=FLAKY),
    Shape("http-retry", DUPLICATED, go("http-retry"), [POSTED], NUMERIC,
          service={"fails": 0.1, "loses-responses": 0.05, "idempotency-key": "X-Request-Id"}),
    Shape("transactions", DUPLICATED, go("transactions"), [INVOICED], UUID),
    Shape("topic-ack", LOST, go("topic-ack"), [INVOICED]),
    Shape("dead-letter", LOST, go("dead-letter"), [CHARGED, Effect("topic", "orders-dlq", alternative=True)]),
    Shape("retry-topic", LOST, go("retry-topic"), value=UUID, topics=["orders", "orders-retry"]),
    Shape("two-effects", LOST, go("two-effects"), [CHARGED, INVOICED]),
    Shape("inbox", LOST, go("inbox"), value=UUID, members=1),
    Shape("outbox", LOST, go("outbox"), [INVOICED], members=1, partitions=1),
    Shape("key-workers", REORDERED, go("key-workers"), value=NUMERIC),
    Shape("two-groups", LOST, go("two-groups")),
    Shape("slow-handler", LOST, go("slow-handler"), members=1, idle="2m"),
    Shape("protobuf", LOST, go("protobuf"), producer=go("protobuf-shop")),
    Shape("binary-mirror", LOST, go("binary-mirror"), [Effect("topic", "archive")], producer=go("binary-shop")),
    Shape("own-resend", "no-duplicate-append", producer=go("own-resend"), unique=True, steps=LOST_RESPONSES),
    Shape("unsafe-retries", "no-duplicate-append", producer=go("unsafe-retries"), steps=LOST_RESPONSES),
    Shape("auto-commit-pool", LOST, python("auto_commit_pool"), value=NUMERIC),
    Shape("abort-rewind", LOST, python("abort_rewind"), [INVOICED], NUMERIC),
    Shape("long-payload", LOST, python("long_payload"),
          [Effect("line", "INFO indexed document {record}")], LONG),
    Shape("acks-one", "acked-records-survive", producer=python("acks_one"), steps=LOST_LEADER),
    Shape("not-awaited", LOST, node("not-awaited"), [POSTED], NUMERIC, members=1, service=FLAKY),
    Shape("copied-headers", LOST, node("copied-headers"), [INVOICED], UUID, members=1),
    Shape("client-retries", "no-duplicate-append", producer=node("client-retries"), steps=LOST_RESPONSES),
]


def outputs(shape):
    return [effect.declared for effect in shape.effects if effect.kind == "topic"]


def system(shape):
    """Returns the tables of the cluster, the workload and the programs, each with its header."""
    shop = {"program": shape.producer, "unique": shape.unique} if shape.producer else {
        "topic": "orders", "records": RECORDS, "every": "100ms", "key": "customer-{i%5}", "value": shape.value}
    tables = [
        ("[run]", {"idle-timeout": shape.idle}),
        ("[cluster]", {"brokers": 3, "config": {"group.initial.rebalance.delay.ms": 500}}),
        *((f"[topics.{topic}]", {"partitions": shape.partitions, "replication-factor": 3, "config": {"min.insync.replicas": 2}})
          for topic in dict.fromkeys(shape.topics + ["orders"] + outputs(shape))),
        ("[producers.shop]", shop),
    ]
    if shape.consumer:
        effects = [{effect.kind: effect.declared} | ({"alternative": True} if effect.alternative else {})
                   for effect in shape.effects]
        tables.append(("[groups.billing]", {"topics": shape.topics, "members": shape.members, "program": shape.consumer,
                                            "env": {"MEMBER": "{member}"}, "app": {"restart-after": "1s"},
                                            "effect": effects if len(effects) > 1 else effects[0]}))
    if POSTED in shape.effects:
        tables.append(("[services.payments]", {"latency": "100ms..300ms", **shape.service}))
    return tables


def faults(shape):
    """Returns the steps that are aimed at the work, and the random faults."""
    members = [f"billing/{n + 1}" for n in range(shape.members)]
    tables = [("[[step]]", step) for step in shape.steps]
    if not shape.consumer:
        return tables + [("[chaos]", {"faults": ["crash", "pause", "network-partition"], "nodes": BROKERS,
                                      "from": "6s", "every": "500ms..2s", "for": "200ms..5s", "until": "20s"})]
    return tables + [
        # One crash is certain to come while there is work in hand. The others are random.
        ("[[step]]", {"id": "busy", "when": "processed", "of": "billing", "count": 12, "do": "note", "say": "12 orders are done"}),
        *(("[[step]]", {"after": "busy", "wait": wait, "do": action, "node": member})
          for wait, action in [("350ms", "crash"), ("1s", "restart")] for member in members),
        ("[chaos]", {"faults": ["crash", "crash", "pause", "network-partition"], "nodes": members * (6 // shape.members) + BROKERS,
                     "from": "4s", "every": "1s..3s", "for": "200ms..8s", "until": "30s"}),
    ]


def bug(shape):
    buggy = "groups.billing" if shape.consumer else "producers.shop"
    return "[[variant]]", {"id": "bug", f"set.{buggy}.env.BUG": "yes"}


def scenario(shape):
    """Returns the text of a scenario file. Its base is the correct twin, and its variant `bug` has the bug."""
    audited = ["orders"] + outputs(shape)
    tables = system(shape)
    tables.insert([header for header, _ in tables].index("[producers.shop]") + 1,
                  ("[groups.auditor]", {"topics": audited, "program": go("auditor") + audited}))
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
