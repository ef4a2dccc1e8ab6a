"""Runs tests of one module of CPython's suite, and reports them in the format of `go test -v`.

Usage: unit.py MODULE [FILE]. FILE lists the tests to run, one on each line. Without it, the module's tests are listed.
"""

import importlib
import os
import sys
import traceback
import unittest

from test import support

# No other hosts, and nothing that takes much memory or time.
support.use_resources = []
support.verbose = 0


class Report(unittest.TestResult):
    def __init__(self):
        super().__init__()
        self.process = os.getpid()
        self.outcome = None

    def say(self, text):
        # A child that a test has forked may come back here. A test may also have left a line unfinished.
        if os.getpid() == self.process:
            os.write(1, f"\n{text}\n".encode(errors="replace"))

    def startTest(self, test):
        self.outcome = "PASS"
        self.say(f"=== RUN   {test.id()}")

    def stopTest(self, test):
        self.say(f"--- {self.outcome}: {test.id()} (0s)")

    def addError(self, test, error):
        self.outcome = "FAIL"
        frames = [frame for frame in traceback.extract_tb(error[2]) if "/unittest/" not in frame.filename]
        places = " < ".join(f"{os.path.basename(frame.filename)}:{frame.lineno}" for frame in frames[:-4:-1])
        self.say(f"{places}: {error[1]!r:.600}")

    addFailure = addError

    def addSubTest(self, test, subtest, error):
        if error:
            self.addError(test, error)

    def addSkip(self, test, reason):
        if self.outcome != "FAIL":
            self.outcome = "SKIP"
        self.say(f"skipped: {reason}")

    def addExpectedFailure(self, test, error):
        self.addSkip(test, "an expected failure")


def flatten(suite):
    for test in suite:
        yield from flatten(test) if isinstance(test, unittest.TestSuite) else [test]


def load(module):
    suite = unittest.defaultTestLoader.loadTestsFromModule(importlib.import_module(f"test.{module}"))
    return {test.id(): test for test in flatten(suite)}


def select(tests, selection):
    """Returns a suite that holds the only reference to each test, and drops it once the test has run.

    Finished tests would otherwise keep their mocks alive, and each garbage collection would take longer than the last.
    """
    with open(selection) as file:
        return unittest.TestSuite(tests[name] for name in file.read().splitlines() if name in tests)


def main(module, selection=None):
    if not selection:
        print("\n".join(load(module)))
        return
    report = Report()
    select(load(module), selection).run(report)
    report.say("PASS")


if __name__ == "__main__":
    main(*sys.argv[1:])
