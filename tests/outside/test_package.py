"""Tests the wheel's Python package. .ci/package also runs it from an installed wheel."""

import pytest
import retrial

FILE = "billing.scenario.toml"


def variant(name, *args, **more):
    return retrial.scenario(FILE, range(4, 6), args=["--variant", name, *args], **more)


@pytest.fixture
def check(tmp_path):
    return lambda **more: retrial.check(scenario=FILE, args=["--only=kill", "--pairs=0"], seed=9, out=tmp_path, **more)


def test_the_fix_passes():
    assert variant("fixed").summary() == "PASS billing (fixed)\n  met: processed-at-most-once of billing holds"
    with pytest.raises(AssertionError, match="expected an unmet expectation"):
        variant("fixed", fails=True)


def test_the_bug_fails_with_its_evidence_and_seed():
    with pytest.raises(AssertionError, match="(?s)billing/1 crashed.*RETRIAL_SEED=4 pytest .*::test_the_bug"):
        variant("twice")
    [result] = variant("twice", fails=True).variants
    assert (result.runs, result.seed, result.expectations[0].met) == (2, 4, False)


def test_a_check_has_typed_results(check):
    assert check().result == "pass"
    report = check(exactly_once=True, fails=True)
    assert "\nfailure: billing duplicates work" in report.summary()
    with pytest.raises(AssertionError, match="RETRIAL_SEED=9 ") as failure:
        check(exactly_once=True)
    assert report.findings[0].evidence[0] in str(failure.value)
    with pytest.raises(AssertionError, match="expected a violation"):
        check(fails=True)


def test_a_variable_replays_a_seed(check, monkeypatch):
    monkeypatch.setenv("RETRIAL_SEED", "0")
    [result] = variant("twice", fails=True).variants
    assert (result.runs, result.seed, check().seed) == (1, 0, 0)


@pytest.mark.parametrize("fails", [False, True])
def test_what_tests_nothing_fails(fails):
    with pytest.raises(AssertionError, match=r"no \[\[expect"):
        variant("base", fails=fails)
    with pytest.raises(ValueError, match="one or more"):
        retrial.scenario(FILE, range(0), fails=fails)
    with pytest.raises(retrial.RetrialError, match="`sed`"):
        variant("twice", "--set=run.sed=1", fails=fails)


@pytest.mark.parametrize(
    "name, value, message",
    [
        ("RETRIAL_SEED", "many", "must be a whole number"),
        ("RETRIAL", "./missing", "was not found"),
        ("RETRIAL", "./later-version", "version 2 of its JSON"),
        ("RETRIAL", "true", "without a result"),
    ],
)
def test_a_wrong_variable_is_an_error(name, value, message, check, monkeypatch):
    monkeypatch.setenv(name, value)
    for run in [check, lambda: variant("fixed")]:
        with pytest.raises(retrial.RetrialError, match=message):
            run()
