#!/usr/bin/env python3
"""Compares the CPU time of a default `retrial check` in two builds, for one correct program in each language."""

import argparse
import re
import shutil
import subprocess
import sys
from pathlib import Path

sys.dont_write_bytecode = True
from bench import ROOT, cpu_seconds, install

# KafkaJS stops its consumer after some errors, and Node.js then exits with 0, which a supervisor takes for success.
NODE_SUPERVISION = "consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1));\n"
# Without heartbeats, a large batch outlasts its session, and is never committed.
NODE_HEARTBEATS = {"({ batch })": "({ batch, heartbeat })", "toString());": "toString());\n        await heartbeat();"}
# Without a timeout, a call to a service that hangs and then reboots never returns.
SPRING_CLIENT = """RestClient.builder().baseUrl("http://payments").requestFactory(
    new org.springframework.http.client.JdkClientHttpRequestFactory() {{ setReadTimeout(60_000); }}).build()"""
# The directory of each program, and the arguments of its check.
CHECKS = {
    "go": (".", ["--env", "CASE=plain", "--", "./service"]),
    "python": (".", ["--", "venv/bin/python3", "billing.py"]),
    "node": ("node", ["--", "node", "billing-in-turn.js"]),
    "spring": ("spring", ["--", "java", "-XX:TieredStopAtLevel=1", "-Xbatch", "-cp", ".:target/classes:target/lib/*", "patient.Billing"]),
}


def tutorial_program():
    """Returns the tutorial's program, with its patches applied."""
    tutorial = (ROOT / "docs/tutorial.md").read_text()
    program, *patches = re.findall(r"<!-- test: (?:file|patch) billing\.py -->\n```\w+\n(.*?)```", tutorial, re.DOTALL)
    for patch in patches:
        old, new = ("".join(line[1:] for line in patch.splitlines(keepends=True) if line[0] != other) for other in "+-")
        if old not in program:
            sys.exit(f"this patch of the tutorial does not apply:\n{patch}")
        program = program.replace(old, new)
    return program


def install_programs(work, languages):
    install(work)
    subprocess.run(["go", "build", "-buildvcs=false", "-o", work / "service"], cwd=ROOT / "tests/fixtures/outputs", check=True)
    (work / "billing.py").write_text(tutorial_program())
    node = (ROOT / "examples/kafkajs/billing-in-turn.js").read_text()
    for old, new in NODE_HEARTBEATS.items():
        node = node.replace(old, new)
    (work / "node/billing-in-turn.js").write_text(node + NODE_SUPERVISION)
    if "spring" in languages:
        shutil.copytree(ROOT / "examples/spring-kafka", work / "spring", dirs_exist_ok=True)
        source = work / "spring/src/main/java/patient/Billing.java"
        source.write_text(source.read_text().replace('RestClient.create("http://payments")', SPRING_CLIENT))
        subprocess.run(["mvn", "-q", "-B", "package"], cwd=work / "spring", check=True)


def check(retrial, work, language, log):
    """Returns the CPU time and the exit code of a check."""
    directory, arguments = CHECKS[language]
    before = cpu_seconds()
    with log.open("w") as output:
        process = subprocess.run([retrial, "check", "--jobs", "1", *arguments], cwd=work / directory, stdout=output, stderr=output)
    return cpu_seconds() - before, process.returncode


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=Path, nargs="?", help="the binary to compare with")
    parser.add_argument("new", type=Path, nargs="?", help="the binary to measure, built with the same profile")
    parser.add_argument("--only", action="append", choices=CHECKS, help="a language to run [default: all]")
    parser.add_argument("--work", type=Path, default=ROOT / "target/truth-cost", help="the directory for programs and reports")
    installation = parser.add_mutually_exclusive_group()
    installation.add_argument("--install-only", action="store_true")
    installation.add_argument("--no-install", action="store_true")
    options = parser.parse_args()
    binaries = {"old": options.old, "new": options.new}
    if not options.install_only and not all(it and it.is_file() for it in binaries.values()):
        parser.error("give the paths of two binaries")
    work, languages = options.work.resolve(), options.only or list(CHECKS)
    if not options.no_install:
        install_programs(work, languages)
    if options.install_only:
        return
    reports = work / "reports"
    reports.mkdir(exist_ok=True)
    print("| program | old CPU-seconds | exit code | new CPU-seconds | exit code | new / old |\n|---|--:|--:|--:|--:|--:|")
    failed = []
    for language in languages:
        (old, old_code), (new, new_code) = (
            check(binary.resolve(), work, language, reports / f"{language}-{age}.txt") for age, binary in binaries.items())
        print(f"| {language} | {old:.1f} | {old_code} | {new:.1f} | {new_code} | {new / old:.2f} |", flush=True)
        if old_code or new_code:
            failed.append(language)
    if failed:
        sys.exit(f"FAILED: a check did not pass for {', '.join(failed)}. The reports are in {reports}")


if __name__ == "__main__":
    main()
