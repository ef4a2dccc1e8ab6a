#!/usr/bin/env python3
"""Times each interface of Retrial as users call it, at its usual size and at ten times that.

It prints CPU time and peak memory, and the ratio of the two times, which is at most about 10 if the cost is linear.
It needs GNU time. `check` needs PostgreSQL and the packages of examples/billing-service, `serve` needs kcat, and --kafka needs Java.
"""

import argparse
import json
import shutil
import subprocess
import tempfile
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import chdir
from dataclasses import replace
from functools import partial
from pathlib import Path

import brokers
from cost import Cost, finish, measure
from plans import DIMENSIONS, Size, lossy, scenario

ROOT = Path(__file__).resolve().parents[2]
FILE = "shop.scenario.toml"
# A row has its interface, what grows, its usual size, and the function that measures a size.
type Row = tuple[str, str, int, Callable[[int], Cost]]


def library(seeds: int) -> Cost:
    build = ["cargo", "test", "--test", "sims", "--no-run", "--message-format", "json"]
    lines = subprocess.run(build, cwd=ROOT, check=True, capture_output=True, text=True).stdout.splitlines()
    test = next(it["executable"] for it in map(json.loads, lines) if it.get("target", {}).get("name") == "sims")
    return measure(["env", f"RETRIAL_SEEDS=0..{seeds}", test, "--exact", "readme::billing_loses_nothing"])


def click(retrial: str) -> Cost:
    """Crashes a broker in the playground. The server runs the trial again, and sends its picture."""
    server = subprocess.Popen([retrial, "play", FILE], stdout=subprocess.PIPE, text=True)
    assert server.stdout is not None
    try:
        address = server.stdout.readline().split()[0]

        def post(path: str, body: object) -> bytes:
            request = urllib.request.Request(address + path, json.dumps(body).encode(), {"X-Retrial": "play"})
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
                return bytes(response.read())

        edit = {"step": {"at": "3s", "action": "crash", "node": "b3"}}
        post("run", {"text": json.loads(post("inspect", {"text": Path(FILE).read_text(), "edit": edit}))["text"]})
        return finish(server)
    finally:
        server.kill()


def replay(retrial: str) -> Cost:
    measure([retrial, "run", FILE, "--trace", "shop.trace"])
    return measure([retrial, "replay", "shop.trace"])


def check(retrial: str, samples: int) -> Cost:
    shutil.copytree(ROOT / "examples/billing-service", ".", dirs_exist_ok=True)
    orders = [{"id": f"ORD-{7000 + number}", "amount": 25 + number} for number in range(samples)]
    records = [{"topic": "orders", "key": order["id"], "payload": json.dumps(order)} for order in orders]
    Path("orders.jsonl").write_text("".join(json.dumps(record) + "\n" for record in records))
    options = ["--records", "orders.jsonl", "--only", "kill,reset", "--pairs", "0"]
    # The service has a bug, so the check may fail.
    return measure([retrial, "check", *options, "--", "python3", "billing.py"], codes=(0, 1))


def on_file(text: Callable[[int], str], command: Callable[[], Cost], size: int) -> Cost:
    Path(FILE).write_text(text(size))
    return command()


def grown(dimension: str, size: int) -> str:
    return scenario(replace(Size(), **{dimension: size}))


def rows(retrial: str, kafka: Path | None) -> Iterator[Row]:
    def command(*arguments: str) -> Callable[[], Cost]:
        return partial(measure, [retrial, *arguments])

    yield "library", "seeds", 100, library
    on_scenarios: dict[str, Callable[[], Cost]] = {
        "run": command("run", FILE),
        "--json": command("run", FILE, "--json"),
        "--html": command("run", FILE, "--html", "shop.html"),
        "replay": partial(replay, retrial),
        "play": partial(click, retrial),
    }
    for name, run in on_scenarios.items():
        for dimension in DIMENSIONS:
            yield name, dimension, getattr(Size(), dimension), partial(on_file, partial(grown, dimension), run)
    yield "lint", "restarts", 500, partial(on_file, partial(grown, "restarts"), command("lint", FILE))
    yield "shrink", "steps", 5, partial(on_file, lossy, command("shrink", FILE, "--jobs", "1", "--out", "small.toml"))
    yield "hunt", "seeds", 10, lambda seeds: command("hunt", "groups", "--keep-going", "--seeds", f"5000..{5000 + seeds}")()
    yield "check", "samples", 1, partial(check, retrial)
    yield "serve", "records", 200_000, partial(brokers.serve, retrial)
    if kafka:
        yield "Apache Kafka", "records", 200_000, partial(brokers.apache_kafka, kafka)
        in_simulation = partial(on_file, partial(grown, "records"), command("run", FILE, "--kafka", str(kafka)))
        # The first trial also prepares the release.
        in_simulation(Size().records)
        yield "--kafka", "records", Size().records, in_simulation


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--retrial", type=Path, default=ROOT / "target/debug/retrial", help="the binary, which must be built")
    parser.add_argument("--kafka", type=Path, help="an unpacked release of Apache Kafka to compare with")
    parser.add_argument("interfaces", nargs="*", help="only these, as in the first column; put -- before those with hyphens")
    options = parser.parse_args()
    retrial, kafka = str(options.retrial.resolve()), options.kafka and options.kafka.resolve()
    print("| interface | size | CPU-seconds | ten times the size | ratio | peak MB | ten times the size |")
    print("|---|---|--:|--:|--:|--:|--:|")
    with tempfile.TemporaryDirectory() as work, chdir(work):
        for name, unit, size, run in rows(retrial, kafka):
            if options.interfaces and name not in options.interfaces:
                continue
            usual, large = run(size), run(10 * size)
            times = f"{usual.seconds:.2f} | {large.seconds:.2f} | {large.seconds / usual.seconds:.1f}"
            print(f"| `{name}` | {size:,} {unit} | {times} | {usual.megabytes} | {large.megabytes} |", flush=True)


if __name__ == "__main__":
    main()
