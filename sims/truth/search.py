#!/usr/bin/env python3
"""Measures whether `retrial check` finds the bug of each shape without a hint, and accuses no correct twin."""

import argparse
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from bench import ROOT, install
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


def check(retrial, work, shape, variant):
    """Returns the symptom and the title of each finding that counts, the number of trials, and the CPU time."""
    command = [retrial, "check", f"{shape.name}.scenario.toml", "--variant", variant, "--expect", SYMPTOMS[shape.breaks][1],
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
        if claim["required"] or (symptom == SYMPTOMS[shape.breaks][0] and "resent-after-restart" not in finding["title"]):
            failures.append((symptom, f"{finding['title']}: {finding['first']}"))
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return failures, 1 + result["faults"]["tried"] + result["pairs"]["tried"], seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("shapes", nargs="*", help="the shapes to run [default: all]")
    parser.add_argument("--retrial", type=Path, default=ROOT / "target/debug/retrial", help="the binary, which must be built")
    parser.add_argument("--work", type=Path, default=ROOT / "target/truth-search", help="the directory for programs and findings")
    parser.add_argument("--no-install", action="store_true", help="the programs are in that directory already")
    arguments = parser.parse_args()
    shapes = [shape for shape in SHAPES if shape.name in arguments.shapes or not arguments.shapes]
    if len(shapes) < len(arguments.shapes):
        parser.error(f"the shapes are {', '.join(shape.name for shape in SHAPES)}")
    work = arguments.work.resolve()
    if not arguments.no_install:
        install(work)
    found, accused, costs = 0, 0, {"bug": [], "base": []}
    for shape in shapes:
        (work / f"{shape.name}.scenario.toml").write_text(render(shape, [*system(shape), bug(shape)]))
        for variant in costs:
            failures, trials, seconds = check(arguments.retrial.resolve(), work, shape, variant)
            costs[variant].append(seconds)
            if variant == "bug":
                is_found = any(symptom == SYMPTOMS[shape.breaks][0] for symptom, _ in failures)
                found += is_found
                word = "found" if is_found else "MISSED"
            else:
                accused += bool(failures)
                word = "ACCUSED" if failures else "passes"
            titles = "; ".join(title for _, title in failures)
            print(f"{shape.name:17} {shape.language:7} {variant:5} {word:8} {trials:3} trials {seconds:6.1f} CPU-s  {titles}", flush=True)
    print(f"{found} of {len(shapes)} bugs found, {accused} twins accused. Median CPU-seconds: "
          f"{statistics.median(costs['bug']):.1f} for a bug, {statistics.median(costs['base']):.1f} for a twin")
    sys.exit(accused > 0 or found < len(shapes))


if __name__ == "__main__":
    main()
