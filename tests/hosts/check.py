"""Runs the checks of one row of .ci/hosts, in the directory that it has prepared, and compares them with the native row's.

Usage: check.py ROW. $CHECKS selects checks by name.
$SAME_DIGESTS requires the native digests of real programs too, and $TWICE that they repeat.
"""
import json
import os
import subprocess
import sys
import time
from pathlib import Path

ROW = sys.argv[1]
NATIVE = Path("native.json")
VICTIM = Path("outside/victim").absolute()
TWICE = ["--twice"] if os.environ.get("TWICE") else []


def retrial(*arguments):
    command = ["./retrial", "run", "--seed=1", "--jobs=1", *arguments]
    environment = dict(os.environ)
    if "EMULATED_HOST" in environment:
        environment["LD_PRELOAD"] = os.path.abspath("emulate.so")
    limit = int(os.environ["CHECK_SECONDS"])
    ran = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=limit)
    assert ran.returncode == 0, f"{' '.join(command)} exited with {ran.returncode}\n{ran.stdout[-2000:]}{ran.stderr}"
    return ran


def trials(*arguments):
    lines = [json.loads(line) for line in retrial("--json", *arguments).stdout.splitlines()]
    # Which of the other guarantees have anything to check depends on the timing.
    judged = [it for it in lines if it["type"] == "verdict" and it["prominent"]]
    digests = [it["digest"] for it in lines if it["type"] == "run-finished"]
    assert judged and digests, "nothing was judged"
    are_random = ROW.endswith("docker") and not arguments[0].startswith("simulated/")
    reported = {it.get("random-addresses", False) for it in lines if it["type"] == "run-finished"}
    assert reported == {are_random}, f"random-addresses is {reported}"
    return {"verdicts": sorted(f"{it['guarantee']} of {it['of']}: {it['verdict']}" for it in judged), "digests": digests}


def simulated():
    # One at a time, because in a directory a scenario without expectations fails.
    results = [trials(f"simulated/{name}") for name in sorted(os.listdir("simulated"))]
    return {key: [item for result in results for item in result[key]] for key in results[0]}


def example(path):
    return trials(path, "--variant=base", *TWICE)


def probe(name, *arguments):
    ran = retrial("scenarios/probe.scenario.toml", "--logs", f"--set=producers.probe.env.PROBE={name}", *arguments)
    assert f"{name} passed" in ran.stdout + ran.stderr, ran.stdout + ran.stderr


def escape():
    def state():
        # Any change of a file's content, attributes or links sets its ctime.
        return {it.name: it.stat().st_ctime_ns for it in [VICTIM.parent, *VICTIM.parent.iterdir()]}

    VICTIM.parent.mkdir(exist_ok=True)
    VICTIM.write_text("keep")
    before = state()
    probe("escape", f"--set=producers.probe.env.VICTIM={VICTIM}")
    assert state() == before, f"the program changed {VICTIM}"


def refusal():
    ran = subprocess.run(["./retrial", "run", "scenarios/probe.scenario.toml"], capture_output=True, text=True)
    print(ran.stdout + ran.stderr)
    assert ran.returncode == 2 and ran.stderr.count("error:") == 1 and "Linux 5." in ran.stderr and not ran.stdout


CHECKS = {
    "simulated": simulated,
    "parent-directory": lambda: probe("parent-directory"),
    "tmp": lambda: probe("tmp") or probe("tmp"),
    "shared-memory": lambda: probe("shared-memory") or probe("shared-memory"),
    "escape": escape,
    "tutorial": lambda: example("scenarios/tutorial.scenario.toml"),
    "go": lambda: example("kafka-go"),
    "power-loss": lambda: trials("scenarios/inbox.scenario.toml", "--variant=full", *TWICE),
    "redis": lambda: example("redis-deduplication"),
    "postgres": lambda: example("idempotent-consumer"),
}


def compare(name, result, native):
    differences = set(result["verdicts"]) ^ set(native["verdicts"])
    assert not differences, f"these verdicts are only here or only in the native row: {sorted(differences)}"
    if result["digests"] == native["digests"]:
        return "same verdicts and digests"
    assert name != "simulated" and not os.environ.get("SAME_DIGESTS"), "the digests differ from the native row's"
    return f"same verdicts, digest {result['digests'][0][:8]}"


def main():
    native = {} if ROW == "native" else json.loads(NATIVE.read_text())
    has_failed = False
    print(f"{ROW}: Linux {os.uname().release} on {os.uname().machine}")
    for name in os.environ.get("CHECKS", "").split() or CHECKS:
        start = time.monotonic()
        try:
            result = {**CHECKS, "refusal": refusal}[name]()
            if ROW == "native":
                native[name], result = result, None
            assert not result or name in native, "the native row has no result to compare with"
            outcome = f"ok: {compare(name, result, native[name])}" if result else "ok"
        except (AssertionError, subprocess.TimeoutExpired) as error:
            has_failed, outcome = True, f"FAILED: {error}"
        print(f"  {name:17} {time.monotonic() - start:5.1f} s  {outcome}", flush=True)
    if ROW == "native":
        NATIVE.write_text(json.dumps(native))
    return has_failed


sys.exit(main())
