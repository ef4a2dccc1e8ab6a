#!/usr/bin/env python3
"""Records the corpus on which `cargo test --workspace` tries the judge. README.md describes it."""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from fnmatch import fnmatch
from functools import cache, partial
from pathlib import Path

HOME = Path(__file__).resolve().parent
ROOT = HOME.parent.parent
WORK = ROOT / "target/truth"
CORPUS = ROOT / "src/programs/propose/tests/corpus"
MAX_TRIALS = 3

sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "benches/truth"))
import bench

install = cache(partial(bench.install, WORK))


def run(command, directory, venv=WORK / "venv"):
    """Runs Retrial, which exits with 1 if it finds a violation."""
    env = {**os.environ, "PATH": f"{venv}/bin:{os.environ['PATH']}"}
    process = subprocess.run(command, cwd=directory, env=env, capture_output=True, text=True)
    if process.returncode not in (0, 1):
        print(f"exit code {process.returncode}: {(process.stdout + process.stderr)[-1000:]}", file=sys.stderr)
    for result in re.findall(r"^(?:PASS|FAIL) .*", process.stdout, re.M):
        print(result, flush=True)


def shape(shape, retrial):
    """Returns the ledgers' verdicts, by variant and seed."""
    install()
    trials = [bench.Trial(shape, variant, seed) for seed in [1, 2] for variant in ["base", "bug"]]
    for trial in trials:
        (WORK / trial.file()).write_text(bench.scenario(shape, trial.seed))
    bench.run(trials, retrial, WORK)
    return {(trial.variant, trial.seed): [[of, name, not trial.truth[name]] for name, of in shape.claims() if name in trial.truth]
            for trial in trials}


def service(file, retrial):
    install()
    for packages in re.findall(r"^# Packages: (.+)", file.read_text(), re.M):
        subprocess.run([WORK / "venv/bin/pip", "install", "--quiet", *packages.split()], check=True)
    records = file.with_suffix(".jsonl").name if file.with_suffix(".jsonl").exists() else "records.jsonl"
    faults = re.search(r"^# Faults: (\S+)", file.read_text(), re.M)
    with tempfile.TemporaryDirectory() as out:
        run([retrial, "check", "--jobs=1", "--pairs=0", "--fail-fast", f"--only={faults[1] if faults else 'error'}", f"--out={out}",
             f"--records={records}", "--", "python3", file.name], file.parent)


def scenarios(source, build, retrial):
    directory = shutil.copytree(source, WORK / "corpus" / source.name, dirs_exist_ok=True)
    install()
    has_venv = build.startswith("pip ")
    subprocess.run("python3 -m venv venv && venv/bin/" * has_venv + build, shell=True, cwd=directory, check=True, stdout=subprocess.DEVNULL)
    for file in sorted(directory.glob("*.scenario.toml")):
        # A group with a hand-written effect has serial runs only if it has a contract too.
        groups = re.findall(r"^\[groups\.([\w-]+)\]", file.read_text(), re.M)
        contracts = [f"--set=contract.{group}.waive.'files of state stores'='a cache'" for group in groups]
        run([retrial, "run", file.name, "--jobs=1", "--seeds=1..=1", *contracts], directory, (directory if has_venv else WORK) / "venv")


def sources():
    """Yields the name of each recording, and the function that runs its trials."""
    for file in sorted(HOME.glob("services/*_*.py")):
        yield f"service-{file.stem}", partial(service, file)
    for each in bench.SHAPES:
        if each.consumer or each.server:
            yield f"truth-{each.name}", partial(shape, each)
    yield "fixtures", partial(scenarios, ROOT / "tests/fixtures/outputs", "go build -buildvcs=false -o service .")
    rows = re.findall(r"^\| `([\w-]+)` .* \| `((?:pip|go|mvn) [^`]+)` \|$", (ROOT / "examples/README.md").read_text(), re.M)
    for name, build in rows:
        yield f"example-{name}", partial(scenarios, ROOT / "examples" / name, build)


def pack(directory, ledgers, file):
    """Writes each set of serial runs with its longest trials."""
    def read(kind):
        texts = {path.name: path.read_text().replace(str(ROOT), "") for path in sorted(directory.glob(f"{kind}-*"))}
        return {name: json.loads(text) for name, text in texts.items()}

    programs = {name: {**serial, "trials": []} for name, serial in read("serial").items()}
    trials = sorted(read("trial").values(), key=lambda trial: -len(trial["recording"]["observations"]))
    for trial in trials:
        trial["variant"] = trial["variant"] or "base"
        trial["ledger"] = ledgers.get((trial["variant"], trial["seed"]), [])
        own = programs[trial.pop("serial")]["trials"]
        if len(own) < MAX_TRIALS:
            own.append(trial)
    kept = [program for program in programs.values() if program["trials"] or not trials]
    kept.sort(key=lambda program: [trial["variant"] for trial in program["trials"]])
    if kept:
        text = json.dumps(kept, separators=(",", ":"))
        subprocess.run(["zstd", "-15", "--long", "--quiet", "--force", "-o", file], input=text.encode(), check=True)
    print(f"{file.name}: {len(kept)} programs, {sum(len(program['trials']) for program in kept)} trials", flush=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("name", nargs="?", default="*", help="the recordings to make, such as 'truth-*' (default: all)")
    parser.add_argument("--retrial", type=Path, default=ROOT / "target/debug/retrial")
    parser.add_argument("--run", nargs=argparse.REMAINDER, help="record this command of Retrial under the name, such as: run my.scenario.toml")
    # argparse would end the remainder at the `--` of a check.
    end = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    options = parser.parse_args(sys.argv[1:end])
    own = [(options.name, lambda retrial: run([retrial, *options.run, *sys.argv[end:]], "."))]
    selected = own if options.run else [source for source in sources() if fnmatch(source[0], options.name)]
    if not selected:
        parser.error(f"no recording matches; there are: {', '.join(name for name, _ in sources())}")
    for name, record in selected:
        with tempfile.TemporaryDirectory() as directory:
            os.environ["RETRIAL_RECORD"] = directory
            pack(Path(directory), record(options.retrial.resolve()) or {}, CORPUS / f"{name}.json.zst")


if __name__ == "__main__":
    main()
