#!/usr/bin/env python3
"""Measures whether `retrial check` finds the bug of each service without a hint, and accuses no correct twin."""

import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from dataclasses import dataclass, replace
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
# Two calls cannot be atomic. So even this twin is truly wrong if its caller gives up between them.
ACCEPTED = {"web-second-call": '\n[[accept]]\nfinding = "billing loses work (failed-in-part)"\nreason = "it has no outbox"\n'}
LATE = HOME / "late"
ANSWERS = tomllib.loads((HOME / "answers.toml").read_text())
# Unrelated lines at the start of a program. They change its timing, its memory layout or its random numbers.
EDITS = {
    "Python": ["# a comment", "import json", "import logging", "print('starting')", "import uuid; uuid.uuid4()", "import argparse",
               "VERSION = '1.2'", "import decimal", "import time; time.sleep(0.37)", "import threading; threading.Thread().start()"],
    "Go": ["// a comment", 'println("starting")', "os.Hostname()", "os.Getwd()", "go func() {}()", "runtime.GC()", "rand.Int()",
           "time.Sleep(370 * time.Millisecond)", "go func() { for range time.Tick(time.Second) {} }()", 'os.ReadDir(".")'],
}
GO_EDIT = """package main
import ("math/rand"; "os"; "runtime"; "time")
var _, _, _, _ = rand.Int, os.Getwd, runtime.GC, time.Now
func init() {
%s
}
"""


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
        # A check restarts real producers, which then begin again.
        shape = replace(shape, unique=bool(shape.producer))
        scenario = render(shape, [*system(shape), bug(shape)]) + ACCEPTED.get(shape.name, "")
        yield Service(shape.name, shape.language, shape.breaks, scenario)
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


def check(retrial, work, service, variant, *flags):
    """Returns the symptom, title and report of each finding that counts, the number of rounds, and the CPU time."""
    (work / f"{service.name}.scenario.toml").write_text(service.scenario)
    command = [retrial, "check", f"{service.name}.scenario.toml", "--variant", variant, "--expect", SYMPTOMS[service.breaks][1],
               "--fail-fast", "--json", "--jobs", "1", *flags]
    before = os.times()
    process = subprocess.run(command, cwd=work, capture_output=True, text=True)
    after = os.times()
    if process.returncode not in (0, 1):
        sys.exit(f"{' '.join(map(str, command))} ended with {process.returncode}:\n{process.stdout}{process.stderr}")
    result = json.loads(process.stdout)
    failures = []
    for finding in (finding for finding in result["findings"] if finding["severity"] != "accepted"):
        claim = result["claims"][finding["claim"]]
        symptom = claim["symptom"] if finding["status"] == "violated" else "unknown"
        if claim["required"] or (symptom == SYMPTOMS[service.breaks][0] and "resent-after-restart" not in finding["title"]):
            failures.append((symptom, f"{finding['title']}: {finding['trigger']}", finding))
    failures += [("question", question["what"], {}) for question in result["questions"]]
    seconds = after.children_user + after.children_system - before.children_user - before.children_system
    return failures, 1 + result["coverage"]["faults"]["tried"] + result["coverage"]["pairs"]["tried"], seconds


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("services", nargs="*", help="the services to run [default: all]")
    parser.add_argument("--retrial", type=Path, default=ROOT / "target/debug/retrial", help="the binary, which must be built")
    parser.add_argument("--work", type=Path, default=ROOT / "target/truth-search", help="the directory for programs and findings")
    parser.add_argument("--no-install", action="store_true", help="the programs are in that directory already")
    parser.add_argument("--variant", choices=["bug", "base"], help="run only the buggy programs, or only their twins")
    parser.add_argument("--edits", action="store_true", help="instead of the twins, run each finding after ten unrelated edits")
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
            retrial = arguments.retrial.resolve()
            if arguments.edits:
                results.append(measure_edits(retrial, work, part))
                continue
            if arguments.variant != "base":
                results.append(measure_bugs(retrial, work, part))
            if arguments.variant != "bug":
                results.append(measure_twins(retrial, work, part))
    sys.exit(not all(results))


def measure_edits(retrial, work, services):
    """Prints how many findings still fail after each edit. Returns true if at least 95 % do after every one."""
    files = []
    for service in (it for it in services if it.language in EDITS):
        # Without --out, a check that passes writes no file for its allowed duplicates.
        failures = check(retrial, work, service, "bug", "--out", f"findings/{service.name}")[0]
        print(f"{service.name:18} {failures[0][1] if failures else 'MISSED'}", flush=True)
        files += [finding["file"] for _, _, finding in failures[:1]]
    [binary] = (work / "bin").iterdir()
    originals = {it: it.read_bytes() for it in [binary, *work.glob("python/*.py")]}
    rates = []
    try:
        for python, go in zip(*EDITS.values()):
            for file in originals.keys() - {binary}:
                file.write_bytes(f"{python}\n".encode() + originals[file])
            with tempfile.TemporaryDirectory() as source:
                shutil.copytree((LATE if services[0].is_late else HOME) / "go", source, dirs_exist_ok=True)
                Path(source, "edit.go").write_text(GO_EDIT % go)
                subprocess.run(["go", "build", "-buildvcs=false", "-o", binary, "."], cwd=source, check=True)
            runs = {it: subprocess.run([retrial, "run", it], cwd=work, capture_output=True, text=True) for it in files}
            # A finding that fails only because its fault has missed would not count.
            others = [file for file, run in runs.items() if run.returncode != 1 or "violated" not in run.stdout.lower()]
            rates.append(1 - len(others) / len(files))
            print(f"{len(files) - len(others)} of {len(files)} fail after `{python}` and `{go}`", *others, flush=True)
    finally:
        for file, content in originals.items():
            file.write_bytes(content)
    return min(rates) >= 0.95


def measure_bugs(retrial, work, services):
    """Prints the results of the buggy programs. Returns true if each bug was found, with no wrong cause and no wrong line."""
    found, causes, lines, costs = 0, Counter(), Counter(), []
    for service in services:
        failures, rounds, seconds = check(retrial, work, service, "bug")
        # Work that a stalled program leaves undone is lost to its users.
        own = [finding for symptom, _, finding in failures
               if SYMPTOMS[service.breaks][0] == ("loss" if symptom in ("stall", "hang") else symptom)]
        print_result(service, "found" if own else "MISSED", failures, rounds, seconds)
        cause, line = (worst(grade(ANSWERS[service.name], finding) for finding in own) for grade in (grade_cause, grade_line))
        print(f"{'':27}cause: {cause}, line: {line}", *(f"{file}:{number}" for finding in own for file, number in named_lines(finding)))
        found += bool(own)
        causes[cause] += 1
        lines[line] += 1
        costs.append(seconds)
    print(f"{found} of {len(services)} bugs found, in a median of {statistics.median(costs):.1f} CPU-seconds")
    for name, grades in [("Causes", causes), ("Lines", lines)]:
        print(f"{name}: {grades['right']} right, {grades['WRONG']} wrong, {grades['none']} not given")
    return found == len(services) and not causes["WRONG"] and not lines["WRONG"]


def measure_twins(retrial, work, services):
    """Prints the results of the correct programs. Returns true if none was accused."""
    accused, asked, costs = 0, 0, []
    for service in services:
        failures, rounds, seconds = check(retrial, work, service, "base")
        # A question is neither a pass nor an accusation.
        is_accused = any(symptom != "question" for symptom, _, _ in failures)
        print_result(service, "ACCUSED" if is_accused else "asked" if failures else "passes", failures, rounds, seconds)
        accused += is_accused
        asked += bool(failures) and not is_accused
        costs.append(seconds)
    print(f"{accused} of {len(services)} twins accused and {asked} asked, "
          f"in a median of {statistics.median(costs):.1f} CPU-seconds")
    return accused == 0


def print_result(service, word, failures, rounds, seconds):
    titles = "; ".join(title for _, title, _ in failures)
    print(f"{service.name:18} {service.language:7} {word:8} {rounds:3} rounds {seconds:6.1f} CPU-s  {titles}", flush=True)


def worst(grades):
    """One wrong finding misleads, even beside a right one."""
    return max(grades, key=["none", "right", "WRONG"].index, default="none")


def grade_cause(answer, finding):
    if finding["cause"] in (None, "unexplained"):
        return "none"
    return "right" if finding["cause"] in answer["causes"] + answer.get("later", []) else "WRONG"


def grade_line(answer, finding):
    if not (named := named_lines(finding)):
        return "none"
    return "right" if set(named) & set(map(resolve, answer["lines"])) else "WRONG"


def named_lines(finding):
    """Returns the file name and number of the lines that the terminal shows: the innermost, and its callers."""
    return [(Path(code["file"]).name, code["line"]) for code in (finding["location"] or {"code": []})["code"][:4]]


def resolve(reference):
    """Returns the file name and number of a line in answers.toml."""
    file, text, occurrence = re.fullmatch(r"(.+?): (.+?)(?: #(\d+))?", reference).groups()
    numbers = [number for number, line in enumerate((HOME / file).read_text().splitlines(), 1) if text in line]
    assert occurrence or len(numbers) == 1, f"{reference} matches the lines {numbers}"
    return Path(file).name, numbers[int(occurrence or 1) - 1]


if __name__ == "__main__":
    main()
