"""The steps of action.yml. Usage: action.py key|install|check"""

import glob
import hashlib
import html
import json
import os
import platform
import secrets
import shlex
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE / "packaging/python"))

from retrial import CheckReport, RetrialError

HOME = Path(os.environ["RUNNER_TEMP"], "retrial")
BINARY = HOME / "bin/retrial"
# GitHub drops a summary of more than 1 MiB. A character has up to four bytes.
MAX_SUMMARY_CHARACTERS = 250_000
MAX_LOG_CHARACTERS = 8_000


def append(variable, text):
    with open(os.environ[variable], "a", encoding="utf-8") as file:
        print(text, file=file)


def print_error(message, **properties):
    """Prints the workflow command for an annotation."""

    def escaped(text, special):
        return "".join(f"%{ord(character):02X}" if character in special else character for character in str(text))

    listed = ",".join(name + "=" + escaped(value, "%\r\n:,") for name, value in properties.items())
    print(f"::error {listed}::" + escaped(message, "%\r\n"))


def annotate(finding):
    """Marks the line of a finding. GitHub expects its path from the root of the checkout."""
    for code in finding.location["code"][:1] if finding.location else []:
        file = os.path.relpath(code["file"], os.environ.get("GITHUB_WORKSPACE", "."))
        print_error(str(finding), title=finding.title, file=file, line=code["line"])


def fail(message, code=2):
    print_error(message, title="Retrial")
    sys.exit(code)


def key():
    """Names the cached binary after its source. A ref may move, and hashFiles() sees only the workspace."""
    digest = hashlib.sha256()
    patterns = ["Cargo.*", "build.rs", ".cargo/*", "src/**/*", "scenarios/**/*", "examples/*"]
    for file in sorted(it for pattern in patterns for it in SOURCE.glob(pattern) if it.is_file()):
        digest.update(bytes(file.relative_to(SOURCE)) + hashlib.sha256(file.read_bytes()).digest())
    parts = ["retrial", platform.system(), platform.machine(), *platform.libc_ver(), digest.hexdigest()]
    append("GITHUB_OUTPUT", f"key={'-'.join(parts)}")


def unpack(file):
    """Returns the bytes of the binary in a wheel or a release archive, or of the file itself."""
    if file.endswith(".whl"):
        with zipfile.ZipFile(file) as wheel:
            found = [wheel.read(it) for it in wheel.namelist() if it.endswith(".data/scripts/retrial")]
    elif file.endswith(".tar.gz"):
        with tarfile.open(file) as archive:
            found = [archive.extractfile(it).read() for it in archive if it.isfile() and Path(it.name).name == "retrial"]
    else:
        found = [Path(file).read_bytes()]
    return found[0] if found else fail(f"from: {file} does not contain the binary `retrial`")


def install():
    pattern = os.environ["INPUT_FROM"]
    if pattern:
        files = glob.glob(pattern)
        if len(files) != 1:
            fail(f"from: {pattern} must match one wheel, archive or binary, but matches {len(files)}")
        BINARY.parent.mkdir(parents=True, exist_ok=True)
        BINARY.write_bytes(unpack(files[0]))
        BINARY.chmod(0o755)
    elif os.environ["CACHE_HIT"] != "true":
        # The job's own flags would replace those in .cargo/config.toml.
        env = {name: value for name, value in os.environ.items() if not name.endswith("RUSTFLAGS")}
        build = ["cargo", "install", "--path", ".", "--locked", "--force", "--root", HOME, "--target-dir", HOME / "target"]
        subprocess.run(build, cwd=SOURCE, env=env, check=True)
    subprocess.run([BINARY, "--version"], check=True)
    append("GITHUB_PATH", BINARY.parent)


def tag(name, text):
    """Reports quote the program. On one line of an HTML block, its text can be neither markup nor Markdown."""
    return f"<{name}>{'&#10;'.join(html.escape(text).splitlines())}</{name}>"


def summary(report):
    yield tag("h2", f"Retrial: {report.result.upper()}")
    yield tag("p", report.headline)
    if report.outputs:
        yield "<table><tr><th>program</th><th>output</th><th>delivery</th></tr>"
        for it in report.outputs:
            delivery = "; ".join([it.verdict.replace("-", " "), *it.notes])
            yield f"<tr>{tag('td', it.of)}{tag('td', it.name)}{tag('td', delivery)}</tr>"
        yield "</table>"
    yield from (tag("p", str(it)) for it in [*report.questions, *report.warnings])
    for it in report.findings:
        title = tag("summary", ": ".join(filter(None, [it.severity, it.title, it.reason])))
        yield f"<details{' open' if it.severity == 'failure' else ''}>{title}{tag('pre', str(it))}</details>"
    faults = report.json["coverage"]["faults"]
    yield tag("p", f"Seed {report.seed}; {faults['tried']} of {faults['planned']} rounds with one fault.")


def run(command):
    """Shows the output as it arrives, and returns it with the exit code."""
    # Otherwise a line that the program has printed could be a workflow command.
    token, log = secrets.token_hex(16), ""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", errors="replace") as process:
        print(f"::stop-commands::{token}")
        for line in process.stdout:
            print(line, end="", flush=True)
            log += line
    print(f"\n::{token}::")
    return log, process.returncode


def check():
    # A new directory cannot have the report of an earlier check.
    results = Path(tempfile.mkdtemp(prefix="results-", dir=HOME))
    # A line may end with a backslash, as in a shell.
    args = shlex.split(os.environ["INPUT_ARGS"].replace("\\\n", ""))
    append("GITHUB_OUTPUT", f"results={results}")
    log, code = run([BINARY, "check", "--out", results, *args])
    (results / "check.log").write_text(log, encoding="utf-8")
    try:
        report = CheckReport.from_json(json.loads((results / "report.json").read_bytes()))
        result, headline, lines = report.result, report.headline, list(summary(report))
        for finding in report.findings:
            annotate(finding)
    except (OSError, ValueError, RetrialError) as error:
        result, headline = "error", "Nothing was tested" if isinstance(error, FileNotFoundError) else f"report.json: {error}"
    if result == "pass" and code != 0:
        result, headline = "error", "The check did not end normally"
    if result == "error":
        lines = [tag("h2", "Retrial: ERROR"), tag("p", f"{headline} (exit code {code})."), tag("pre", log[-MAX_LOG_CHARACTERS:])]
    if os.environ["INPUT_ARTIFACT"]:
        download = ["gh", "run", "download", os.environ["GITHUB_RUN_ID"], "--name", os.environ["INPUT_ARTIFACT"], "--dir", "retrial-out"]
        lines += [tag("p", "To get the results, run this in the directory of the check:"), tag("pre", shlex.join(download))]
    append("GITHUB_STEP_SUMMARY", "\n".join(lines).replace(str(results), "retrial-out")[:MAX_SUMMARY_CHARACTERS])
    append("GITHUB_OUTPUT", f"result={result}")
    if result != "pass":
        fail(headline, code if code > 0 else 2)


if __name__ == "__main__":
    try:
        {"key": key, "install": install, "check": check}[sys.argv[1]]()
    except (OSError, ValueError, subprocess.CalledProcessError, tarfile.TarError, zipfile.BadZipFile) as error:
        fail(f"{sys.argv[1]}: {error}")
