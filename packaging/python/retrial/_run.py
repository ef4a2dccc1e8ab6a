"""Starts the binary, and turns its result into that of a test."""

import atexit
import json
import os
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from importlib import metadata
from pathlib import Path
from typing import Any

from ._reports import CheckReport, RetrialError, ScenarioReport

type StrPath = str | os.PathLike[str]

# pytest leaves this module's frames out of its tracebacks.
__tracebackhide__ = True


def binary() -> Path:
    """Returns the binary: $RETRIAL, or that of this wheel, or the one in PATH. Raises RetrialError if there is none."""
    named = os.environ.get("RETRIAL")
    site = Path(__file__).parent.parent
    files = [file for it in metadata.distributions(name="retrial", path=[str(site)]) for file in it.files or []]
    # `pip install --target` moves the binary after it has recorded its path.
    own = [str(site / "bin/retrial"), *(str(it.locate()) for it in files if it.name == "retrial")]
    for found in filter(None, map(shutil.which, [named] if named else [*own, "retrial"])):
        return Path(found).resolve()
    raise RetrialError(f"`{named or 'retrial'}` was not found. Install Retrial's wheel, or set RETRIAL to the path of its binary.")


def check(
    program: Sequence[StrPath] = (),
    *,
    scenario: StrPath | None = None,
    exactly_once: bool = False,
    seed: int | None = None,
    args: Sequence[StrPath] = (),
    cwd: StrPath | None = None,
    out: StrPath | None = None,
    fails: bool = False,
) -> CheckReport:
    """Runs `retrial check` in `cwd`, on a program such as `["python3", "billing.py"]` or on a scenario file.

    Duplicates fail only with `exactly_once`. `args` are further flags. The results go to the directory `out`, or to a temporary
    one that is kept if the test fails. With `fails`, the check has to find a violation.

    Raises AssertionError with the evidence and the seed, or RetrialError if nothing was tested.
    """
    replayed = _replayed_seed()
    seed = seed if replayed is None else replayed
    flags = [*([scenario] if scenario else []), *_words(args)]
    flags += ["--expect=exactly-once"] if exactly_once else []
    flags += [] if seed is None else [f"--seed={seed}"]
    flags += ["--", *_words(program)]
    results = out or tempfile.mkdtemp(prefix="retrial-out-")
    code, data, errors = _run(["check", "--json", "--out", results, *flags], cwd)
    report = CheckReport.from_json(data)
    failures = [it for it in report.findings if it.severity == "failure"]
    passed = code == 0 and report.result == "pass"
    violated = code == 1 and any(it.status == "violated" for it in failures)
    if violated if fails else passed:
        if not out:
            atexit.register(shutil.rmtree, results, ignore_errors=True)
        return report
    head = f"{'expected a violation, but got: ' if fails else ''}{report.result.upper()} {report.headline}"
    tail = f"{_replay(report.seed)}\nresults  {results}\n{errors}"
    raise AssertionError("\n\n".join([head, *map(str, failures), *map(str, report.questions), tail]).rstrip())


def scenario(
    path: StrPath, seeds: range, *, args: Sequence[StrPath] = (), cwd: StrPath | None = None, fails: bool = False
) -> ScenarioReport:
    """Runs a scenario file with its variants, or a directory of them, on consecutive seeds such as `range(50)`.

    `args` are further flags of `retrial run`, which runs in `cwd`. With `fails`, some expectation has to be unmet.

    Raises AssertionError with the evidence and the seed, also if a variant has no expectation, or RetrialError if nothing was tested.
    """
    if not isinstance(seeds, range) or not seeds or seeds.step != 1:
        raise ValueError(f"seeds must be a range of one or more consecutive seeds, like range(50), not {seeds!r}")
    seed = _replayed_seed()
    first, last = (seeds[0], seeds[-1]) if seed is None else (seed, seed)
    code, data, errors = _run(["run", "--json", path, f"--seeds={first}..={last}", *_words(args)], cwd)
    report = ScenarioReport.from_json(data)
    unmet = code == 1 and any(not it.met for variant in report.variants for it in variant.expectations)
    if unmet if fails else code == 0:
        return report
    parts = [f"{'expected an unmet expectation, but got: ' if fails else ''}{report.summary()}\n"]
    for it in report.variants:
        parts += [it.failure or "", "" if it.seed is None else _replay(it.seed)]
    raise (RetrialError if code == 2 else AssertionError)("\n".join(filter(None, [*parts, errors])))


def _words(words: Sequence[StrPath]) -> Sequence[StrPath]:
    if isinstance(words, str):
        raise TypeError(f"expected a list such as {words.split()}, not a string")
    return words


def _replayed_seed() -> int | None:
    text = os.environ.get("RETRIAL_SEED", "").strip()
    if text and not text.isdecimal():
        raise RetrialError(f"RETRIAL_SEED must be a whole number, like 17, not {text!r}")
    return int(text) if text else None


def _replay(seed: int) -> str:
    test = os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]
    return f"replay   RETRIAL_SEED={seed}" + (f" pytest {shlex.quote(test)}" if test else "")


def _run(args: Sequence[StrPath], cwd: StrPath | None) -> tuple[int, dict[str, Any], str]:
    """Returns the exit code, the last line of JSON, and the standard error."""
    path = os.get_exec_path()
    # The program's `python3` has to be that of the tests, even if their environment is not activated.
    own = os.path.dirname(sys.executable)
    if sys.prefix != sys.base_prefix or own not in path:
        path = [own, *(it for it in path if it != own)]
    program, env = binary(), {**os.environ, "PATH": os.pathsep.join(path)}
    ran = subprocess.run(
        [program, *args], cwd=cwd, env=env, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace"
    )
    try:
        data = json.loads(ran.stdout.rstrip().rpartition("\n")[2])
    except ValueError:
        data = None
    # A run that is refused or killed ends with another type of line.
    if not isinstance(data, dict) or data.get("type", "finished") != "finished":
        raise RetrialError(f"`{program}` ended without a result (exit code {ran.returncode})\n{ran.stderr}")
    return ran.returncode, data, ran.stderr
