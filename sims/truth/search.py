#!/usr/bin/env python3
"""Measures whether `retrial check` finds the bug of each service without a hint, and accuses no correct twin."""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path

sys.dont_write_bytecode = True
from bench import HOME, ROOT, install
from shapes import DUPLICATED, LOST, REORDERED, SHAPES, bug, render, system

# The symptom of each bug, and what makes `retrial check` fail on it.
SYMPTOMS = {
    LOST: ("loss", "at-least-once"),
    "acked-records-survive": ("loss", "at-least-once"),
    DUPLICATED: ("duplicate", "exactly-once"),
    # Even the correct producers start again from their first record after a restart. So their duplicates cannot be required.
    "no-duplicate-append": ("duplicate", "at-least-once"),
    REORDERED: ("reorder", "ordered"),
}
LATE = HOME / "late"


@dataclass
class Service:
    name: str
    language: str
    breaks: str  # the guarantee that its bug violates
    scenario: str
    is_late: bool = False


def services():
    """Yields the shapes, and then the services that were written without knowledge of the search."""
    for shape in SHAPES:
        yield Service(shape.name, shape.language, shape.breaks, render(shape, [*system(shape), bug(shape)]))
    for file in sorted(LATE.glob("*.scenario.toml")):
        # A check ignores the steps that show the bug.
        text = file.read_text()
        breaks = tomllib.loads(text)["variant"][0]["expect"][0]["guarantee"]
        yield Service(file.name.split(".")[0], "Go" if "bin/late" in text else "Python", breaks, text, is_late=True)


def install_late(work):
    shutil.copytree(LATE / "python", work / "python", dirs_exist_ok=True)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", work / "bin/late", "."], cwd=LATE / "go", check=True)
    subprocess.run([sys.executable, "-m", "venv", work / "venv"], check=True)
    pip = [work / "venv/bin/python3", "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
    subprocess.run([*pip, "-r", work / "python/requirements.txt"], check=True)


def check(retrial, work, service, variant):
    """Returns the symptom and the title of each finding that counts, the number of trials, and the CPU time."""
    command = [retrial, "check", f"{service.name}.scenario.toml", "--variant", variant, "--expect", SYMPTOMS[service.breaks][1],
               "--fail-fast", "--json", "--jobs", "1"]
    before = os.times()
    process = subprocess.run(command, cwd=work, capture_output=True, text=True)
    after = os.times()
    if process.returncode not in (0, 1):
        sys.exit(f"{' '.join(map(str, command))} ended with {process.returncode}:\n{process.stdout}{process.stderr}")
    result = json.loads(process.stdout)
    failures = []
    for finding in result["findings"]:
        claim = result["claims"][finding["claim"]]
        symptom = claim["symptom"] if finding["status"] == "violated" else "unknown"
        if claim["required"] or (symptom == SYMPTOMS[service.breaks][0] and "resent-after-restart" not in finding["title"]):
            failures.append((symptom, f"{finding['title']}: {finding['first']}"))
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return failures, 1 + result["faults"]["tried"] + result["pairs"]["tried"], seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("services", nargs="*", help="the services to run [default: all]")
    parser.add_argument("--retrial", type=Path, default=ROOT / "target/debug/retrial", help="the binary, which must be built")
    parser.add_argument("--work", type=Path, default=ROOT / "target/truth-search", help="the directory for programs and findings")
    parser.add_argument("--no-install", action="store_true", help="the programs are in that directory already")
    arguments = parser.parse_args()
    known = list(services())
    chosen = [it for it in known if it.name in arguments.services or not arguments.services]
    if len(chosen) < len(arguments.services):
        parser.error(f"the services are {', '.join(it.name for it in known)}")
    results = []
    for is_late in (False, True):
        work = arguments.work.resolve() / ("late" if is_late else "")
        if part := [it for it in chosen if it.is_late == is_late]:
            if not arguments.no_install:
                (install_late if is_late else install)(work)
            results.append(measure(arguments.retrial.resolve(), work, part))
    sys.exit(not all(results))


def measure(retrial, work, services):
    """Prints the results of these services. Returns true if each bug was found, and no twin accused."""
    found, accused, costs = 0, 0, {"bug": [], "base": []}
    for service in services:
        (work / f"{service.name}.scenario.toml").write_text(service.scenario)
        for variant in costs:
            failures, trials, seconds = check(retrial, work, service, variant)
            costs[variant].append(seconds)
            if variant == "bug":
                # Work that a stalled program leaves undone is lost to its users.
                symptoms = {"loss" if symptom == "stall" else symptom for symptom, _ in failures}
                is_found = SYMPTOMS[service.breaks][0] in symptoms
                found += is_found
                word = "found" if is_found else "MISSED"
            else:
                accused += bool(failures)
                word = "ACCUSED" if failures else "passes"
            titles = "; ".join(title for _, title in failures)
            print(f"{service.name:18} {service.language:7} {variant:5} {word:8} {trials:3} trials {seconds:6.1f} CPU-s  {titles}", flush=True)
    print(f"{found} of {len(services)} bugs found, {accused} twins accused. Median CPU-seconds: "
          f"{statistics.median(costs['bug']):.1f} for a bug, {statistics.median(costs['base']):.1f} for a twin")
    return accused == 0 and found == len(services)


if __name__ == "__main__":
    main()
