#!/usr/bin/env python3
"""Runs `retrial check` on a correct program for each client library and role. README.md describes the survey."""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

HOME = Path(__file__).resolve().parent
ROOT = HOME.parent.parent
# The scenario of each role.
ROLES = {
    "consumer": "consumer",
    "producer": "producer",
    "idempotent": "producer",
    "pipeline": "pipeline",
    "aborting": "pipeline",
}


def check(retrial, directory, program, role, options):
    """Returns the result of a check as JSON, and its CPU time. The findings stay in a scenario file each."""
    scenario = ROLES[role]
    text = (HOME / f"{scenario}.scenario.toml").read_text()
    file = f"{program['name']}-{role}.scenario.toml"
    command = json.dumps([*program["command"], role])
    (directory / file).write_text(text.replace('["false"]   # survey.py sets it', command))
    before = os.times()
    process = subprocess.run([retrial, "check", file, "--json", *options], cwd=directory, capture_output=True, text=True)
    after = os.times()
    if process.returncode not in (0, 1):
        sys.exit(f"retrial check {directory / file} ended with {process.returncode}:\n{process.stdout}{process.stderr}")
    (directory / file.replace(".scenario.toml", ".json")).write_text(process.stdout)
    return json.loads(process.stdout), after.children_user + after.children_system - before.children_user - before.children_system


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("libraries", nargs="*", help="the libraries to check [default: all]")
    parser.add_argument("--role", choices=ROLES, action="append", help="the roles to check [default: all]")
    parser.add_argument("--jobs", default="1", help="the number of trials that run in parallel")
    parser.add_argument("--pairs", help="the number of pairs of faults in each check")
    parser.add_argument("--fail-fast", action="store_true", help="end each check at its first failure")
    parser.add_argument("--retrial", type=Path, default=ROOT / "target/debug/retrial", help="the binary, which must be built")
    parser.add_argument("--work", type=Path, default=ROOT / "target/survey", help="the directory for programs and findings")
    parser.add_argument("--no-install", action="store_true", help="the dependencies are in that directory already")
    arguments = parser.parse_args()
    options = ["--jobs", arguments.jobs]
    if arguments.pairs:
        options += ["--pairs", arguments.pairs]
    if arguments.fail_fast:
        options.append("--fail-fast")
    manifests = {file.parent: tomllib.loads(file.read_text()) for file in sorted(HOME.glob("*/libraries.toml"))}
    names = [program["name"] for manifest in manifests.values() for program in manifest["library"]]
    if not set(arguments.libraries) <= set(names):
        parser.error(f"the libraries are {', '.join(names)}")
    for source, manifest in manifests.items():
        programs = [it for it in manifest["library"] if it["name"] in (arguments.libraries or names)]
        if not any(role in it["roles"] for it in programs for role in arguments.role or ROLES):
            continue
        directory = arguments.work.resolve() / source.name
        shutil.copytree(source, directory, dirs_exist_ok=True)
        if not arguments.no_install:
            subprocess.run(manifest["install"], shell=True, cwd=directory, check=True)
        for program in programs:
            for role in (it for it in program["roles"] if it in (arguments.role or ROLES)):
                result, seconds = check(arguments.retrial.resolve(), directory, program, role, options)
                trials = 1 + result["coverage"]["faults"]["tried"] + result["coverage"]["pairs"]["tried"]
                print(f"{program['name']} as {role}: {trials} trials, {seconds:.0f} CPU-s", flush=True)
                for finding in result["findings"]:
                    print(f"    {finding['status']}: {finding['title']}: {finding['trigger']}", flush=True)


if __name__ == "__main__":
    main()
