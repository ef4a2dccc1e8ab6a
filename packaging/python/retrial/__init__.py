"""Runs Retrial from pytest, or from any other test framework.

    def test_nobody_is_charged_twice():
        retrial.check(["python3", "billing.py"], exactly_once=True)

The variable RETRIAL_SEED replaces the seeds of a test, and RETRIAL names another binary than the wheel's.
"""

from ._reports import CheckReport, Claim, Expectation, Finding, Output, Question, RetrialError, ScenarioReport, Variant
from ._run import binary, check, scenario

__all__ = [
    "CheckReport",
    "Claim",
    "Expectation",
    "Finding",
    "Output",
    "Question",
    "RetrialError",
    "ScenarioReport",
    "Variant",
    "binary",
    "check",
    "scenario",
]
