"""The results of the binary, as its JSON has them. The crate retrial-harness documents each field."""

from dataclasses import dataclass, field, fields
from typing import Any, Literal, TypeVar

Status = Literal["not-checked", "holds", "unknown", "violated", "crashed"]
Severity = Literal["allowed", "accepted", "failure"]
Delivery = Literal[
    "exactly-once", "at-least-once", "lost", "lost-and-duplicated", "unknown", "best-effort", "not-judged", "diverted"
]
T = TypeVar("T")


class RetrialError(Exception):
    """Nothing was tested: the binary is missing or of another version, or the set-up is broken."""


def _require_version(found: object, known: int) -> None:
    if found != known:
        raise RetrialError(f"the binary prints version {found} of its JSON, not {known}. Use the binary of this package.")


def _load(kind: type[T], data: dict[str, Any], **lists: type) -> T:
    """Ignores unknown keys, which may appear within a version. `lists` gives the types of nested objects."""
    try:
        values = {it.name: data[it.name] for it in fields(kind)}  # type: ignore[arg-type]
    except KeyError as key:
        raise RetrialError(f"the result has no {key}. Use the binary of this package.") from None
    values.update({name: [_load(inner, it) for it in values[name]] for name, inner in lists.items()})
    return kind(**values)


@dataclass(frozen=True)
class Output:
    """A destination that the program `of` writes to, such as `table invoices`, and its delivery semantics."""

    of: str
    name: str
    verdict: Delivery
    notes: list[str]


@dataclass(frozen=True)
class Claim:
    """A property that was checked, such as `billing loses nothing`."""

    name: str
    of: str
    required: bool
    status: Status


@dataclass(frozen=True)
class Finding:
    """The rounds in which one claim was violated for one cause, or could not be judged. `str()` gives its evidence."""

    title: str
    symptom: str | None
    status: Status
    severity: Severity
    reason: str | None
    cause: str | None
    under: list[str]
    trigger: str
    seed: int
    violation: str | None
    evidence: list[str]
    location: dict[str, Any] | None
    advice: str | None
    command: str | None

    def __str__(self) -> str:
        head = [self.title, f"under {', '.join(self.under)}", self.trigger, self.violation]
        where = [self.location["what"]] if self.location else []
        where += ["  {file}:{line} in {function}: {source}".format(**code) for code in self.location["code"]] if self.location else []
        return "\n    ".join(filter(None, [*head, *self.evidence, *where, self.advice, self.command]))


@dataclass(frozen=True)
class Question:
    """Something that keeps a check from passing until the contract of `of` has the line `answer`. `command` adds it."""

    kind: Literal["difference", "untested"]
    of: str
    subject: str
    what: str
    answer: str
    command: str | None

    def __str__(self) -> str:
        question = "Is this difference intended? If so" if self.kind == "difference" else "This was not tested. Does that matter? If not"
        lines = [f"{self.subject}: {self.what}", f"{question}, accept this patch to the contract of {self.of}:", self.answer, self.command]
        return "\n    ".join(filter(None, lines))


@dataclass(frozen=True)
class CheckReport:
    """The result of `retrial check`. `json` has all of it, including the matrix of faults."""

    name: str
    seed: int
    result: Literal["pass", "fail", "interrupted"]
    headline: str
    outputs: list[Output]
    claims: list[Claim]
    findings: list[Finding]
    questions: list[Question]
    warnings: list[str]
    json: dict[str, Any] = field(repr=False)

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> CheckReport:
        """Reads the content of a report.json. Raises RetrialError if it has another version."""
        _require_version(data.get("version"), 1)
        return _load(cls, {**data, "json": data}, outputs=Output, claims=Claim, findings=Finding, questions=Question)

    def summary(self) -> str:
        """Returns the result, the outputs, and the failing and accepted findings, without paths, times or counts."""
        # Whether a program logs anything may depend on the seed.
        required = [it for it in self.outputs if it.verdict != "best-effort"]
        outputs = {f"{it.of} -> {it.name}: {it.verdict.replace('-', ' ')}" for it in required}
        findings = {f"{it.severity}: {it.title}" for it in self.findings if it.severity != "allowed"}
        return "\n".join([self.result.upper(), *sorted(outputs), *sorted(findings)])


@dataclass(frozen=True)
class Expectation:
    """An `[[expect]]`, and whether it was met on as many seeds as it requires."""

    subject: str
    of: str
    expected: str
    met: bool


@dataclass(frozen=True)
class Variant:
    """The result of a variant, or of the base if `variant` is None. `failure` has the evidence of `seed`."""

    name: str
    variant: str | None
    passed: bool
    runs: int
    expectations: list[Expectation]
    seed: int | None
    failure: str | None


@dataclass(frozen=True)
class ScenarioReport:
    """The result of scenarios over their seeds."""

    variants: list[Variant]

    @classmethod
    def from_json(cls, data: dict[str, Any]) -> ScenarioReport:
        """Reads the last line of `retrial run --json`. Raises RetrialError if it has another version."""
        _require_version(data.get("v"), 1)
        if "variants" not in data:
            raise RetrialError("the result has no 'variants'. Use the binary of this package.")
        return cls([_load(Variant, it, expectations=Expectation) for it in data["variants"]])

    def summary(self) -> str:
        """Returns a line for each variant and each of its expectations, without paths, times or seeds."""
        lines = []
        for one in self.variants:
            lines.append(f"{'PASS' if one.passed else 'FAIL'} {one.name} ({one.variant or 'base'})")
            lines += [f"  {'met' if it.met else 'not met'}: {it.subject} of {it.of} {it.expected}" for it in one.expectations]
        return "\n".join(lines)
