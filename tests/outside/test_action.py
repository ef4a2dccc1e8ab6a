"""Runs the scripts of action.yml with the variables and files that a runner provides."""

import itertools
import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest
import yaml

HERE = Path(__file__).parent
ROOT = HERE.parents[1]
ACTION = yaml.safe_load((ROOT / "action.yml").read_text())
STEPS = {it["id"]: it for it in ACTION["runs"]["steps"] if "run" in it}
CHECK = "billing.scenario.toml --only kill \\\n --pairs 0"


class Job:
    def __init__(self, home):
        self.home, self.log = home, ""
        shutil.copy(HERE / "billing.scenario.toml", home)
        self.script("wrapper", 'exec "$RETRIAL" "$@"')

    def script(self, name, text):
        (self.home / name).write_text(f"#!/bin/sh\n{text}\n")
        (self.home / name).chmod(0o755)

    def step(self, name, inputs, cache_hit=""):
        values = {f"inputs.{key}": inputs.get(key, it.get("default")) for key, it in ACTION["inputs"].items()}
        values["steps.cache.outputs.cache-hit"] = cache_hit
        values["steps.python.outputs.python-path"] = sys.executable

        def expand(text):
            return re.sub(r"\$\{\{ (\S+) }}", lambda it: values[it[1]], text)

        env = {key: expand(it) for key, it in STEPS[name].get("env", {}).items()}
        env |= {f"GITHUB_{it}": self.home / it for it in ["OUTPUT", "PATH", "STEP_SUMMARY"]}
        env |= {"GITHUB_ACTION_PATH": ROOT, "GITHUB_RUN_ID": "1", "RUNNER_TEMP": self.home / "temp"}
        env |= {"PYTHONPATH": "", "PATH": f"{self.home}:{os.environ['PATH']}"}
        command = ["bash", "-e", "-c", expand(STEPS[name]["run"])]
        ran = subprocess.run(command, cwd=self.home, env=os.environ | env, stdout=subprocess.PIPE, text=True)
        self.log = ran.stdout
        print(self.log)
        return ran.returncode

    def check(self, args, binary="wrapper"):
        assert self.step("install", {"from": binary}) == 0
        return self.step("check", {"args": args}), self.output("result")

    def output(self, name):
        return dict(it.split("=", 1) for it in self.read("OUTPUT").splitlines())[name]

    def read(self, name):
        return (self.home / name).read_text()


@pytest.fixture
def job(tmp_path):
    return Job(tmp_path)


def test_a_pass_does_not_hide_a_later_broken_set_up(job):
    assert job.check(CHECK) == (0, "pass")
    assert "Retrial: PASS" in job.read("STEP_SUMMARY") and "::error" not in job.log
    assert job.check("absent.toml") == (2, "error")
    assert re.search("(?s)Nothing was tested.*absent.toml", job.read("STEP_SUMMARY"))


def test_a_finding_fails_and_can_be_repeated_from_the_artifact(job):
    assert job.check(f"{CHECK} --expect exactly-once") == (1, "fail")
    summary = job.read("STEP_SUMMARY")
    assert "failure: billing duplicates work" in summary and "::error title=Retrial::" in job.log
    shutil.move(job.output("results"), job.home / "retrial-out")
    arguments = re.search("retrial (run [^<]+)</pre>", summary)[1].split()
    assert subprocess.run(["./wrapper", *arguments], cwd=job.home).returncode == 1


def test_the_line_of_a_finding_is_annotated(job, monkeypatch):
    # The scenario has no real program, so this adds a location to its report.
    location = '"location":{"what":"billing/1 commits","at":1.0,"stack":[],"code":[{"file":"a,b.py","line":7,"function":"f","source":"50%"}]}'
    job.script("located", f'"$RETRIAL" "$@" || {{ sed -i \'s|"location":null|{location}|\' "$3/report.json"; exit 1; }}')
    monkeypatch.setenv("GITHUB_WORKSPACE", str(job.home.parent))
    assert job.check(f"{CHECK} --expect exactly-once", "located") == (1, "fail")
    assert re.search(f"::error title=billing duplicates work[^:]*,file={job.home.name}/a%2Cb.py,line=7::.*%0A.*50%25", job.log)


def test_the_script_has_its_own_python_and_the_program_has_that_of_the_job(job):
    setup = ACTION["runs"]["steps"][0]
    assert (setup["id"], setup["with"]["update-environment"]) == ("python", False) and setup["uses"].startswith("actions/setup-python@")
    job.script("python3", "echo the Python of the job; exit 1")
    assert job.step("source", {}) == 0 and job.check(CHECK) == (0, "pass")
    job.script("starter", '[ "$1" = --version ] || python3')
    assert job.check(CHECK, "starter") == (1, "error") and "the Python of the job" in job.log


def test_a_release_has_its_python_before_it_installs_the_wheel():
    steps = yaml.safe_load((ROOT / ".github/workflows/release.yml").read_text())["jobs"]["build"]["steps"]
    before = itertools.takewhile(lambda it: ".ci/package" not in it.get("run", ""), steps)
    assert [it["with"] for it in before if "setup-python" in it.get("uses", "")] == [{"python-version-file": ".python-version"}]


def test_success_without_a_report_fails(job):
    assert job.check("--help") == (2, "error")


def test_neither_inputs_nor_output_are_interpreted(job):
    job.script("parrot", 'printf "%s\\n" "$@"')
    assert job.check("$(touch x); `touch x` '</pre>\n\n# <img>' ::add-mask::a", "parrot") == (2, "error")
    assert not (job.home / "x").exists()
    assert "&lt;/pre&gt;&#10;&#10;# &lt;img&gt;" in job.read("STEP_SUMMARY")
    assert re.match(r"(?s)::stop-commands::(\w+)\n.*::add-mask::a\n.*\n::\1::\n", job.log)
    assert not any("${{" in it["run"] for it in STEPS.values())


@pytest.mark.parametrize("pattern, code", [("*.whl", 0), ("*.tar.gz", 0), ("retrial-*", 2), ("retrial", 2)])
def test_it_installs_exactly_one_wheel_or_archive(job, pattern, code):
    with zipfile.ZipFile(job.home / "retrial-1.whl", "w") as wheel:
        wheel.write(job.home / "wrapper", "retrial-1.data/scripts/retrial")
    with tarfile.open(job.home / "retrial-1.tar.gz", "w:gz") as archive:
        archive.add(job.home / "wrapper", "retrial-1/retrial")
    assert job.step("install", {"from": pattern}) == code
    assert code or shutil.which("retrial", path=job.read("PATH").strip())


def test_it_builds_its_own_source_unless_that_is_cached(job, monkeypatch):
    # A real build takes minutes.
    job.script("cargo", 'echo "built in $PWD[$RUSTFLAGS]"; until [ "$1" = --root ]; do shift; done; install -D "${0%/*}/wrapper" "$2/bin/retrial"')
    monkeypatch.setenv("RUSTFLAGS", "-Dwarnings")
    assert job.step("source", {}) == 0 and re.fullmatch("retrial-.*-[0-9a-f]{64}", job.output("key"))
    assert job.step("install", {}) == 0 and f"built in {ROOT.resolve()}[]" in job.log
    assert job.step("install", {}, cache_hit="true") == 0 and "built" not in job.log
