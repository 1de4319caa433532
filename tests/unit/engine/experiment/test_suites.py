"""Failed tests in the output of other languages' test runners."""

from __future__ import annotations

import pytest

from straybit.engine.experiment.failed_tests import FailedTest, failed_tests, first_failure

GO = """\
--- FAIL: TestPrice (0.00s)
    shop_test.go:4: got 39.99, want 19.99
--- FAIL: TestDriver (0.00s)
    shop_test.go:5: redis: invalid reply: "x"
FAIL	shop	0.020s
"""
GO_VERBOSE = """\
=== RUN   TestPrice
    shop_test.go:4: got 39.99, want 19.99
--- FAIL: TestPrice (0.00s)
=== RUN   TestDriver
    shop_test.go:5: redis: invalid reply: "x"
--- FAIL: TestDriver (0.00s)
"""
TAP = """\
# Subtest: fine
ok 1 - fine
# Subtest: TestPrice
not ok 2 - TestPrice
  ---
  duration_ms: 18.081621
  error: |-
    got 39.99, want 19.99
  code: 'ERR_ASSERTION'
  ...
# Subtest: TestDriver
not ok 3 - TestDriver
  ---
  duration_ms: 2.6
  error: 'redis: invalid reply: "x"'
  code: 'ERR_TEST_FAILURE'
  ...
"""
MAVEN = """\
[INFO] Running shop.ShopTest
[ERROR] TestPrice -- Time elapsed: 0.012 s <<< FAILURE!
got 39.99, want 19.99
	at shop.ShopTest.TestPrice(ShopTest.java:9)

[ERROR] TestDriver -- Time elapsed: 0.001 s <<< ERROR!
redis: invalid reply: "x"
	at shop.ShopTest.TestDriver(ShopTest.java:14)
[INFO] Results:
"""
CARGO = """\
test TestPrice ... FAILED
---- TestPrice stdout ----

thread 'TestPrice' (5740) panicked at src/lib.rs:1:22:
got 39.99, want 19.99

---- TestDriver stdout ----

thread 'TestDriver' (5741) panicked at src/lib.rs:2:42:
redis: invalid reply: "x"

failures:
    TestDriver
"""


@pytest.mark.parametrize("output", [GO, GO_VERBOSE, TAP, MAVEN, CARGO])
def test_failed_tests_are_named_with_their_reason(output):
    """Failed tests are listed with their reasons,
    and failed assertions are distinguished from driver errors.
    """
    assert list(failed_tests(output.split("\n"))) == [
        FailedTest("TestPrice", "got 39.99, want 19.99", compared=True),
        FailedTest("TestDriver", 'redis: invalid reply: "x"', compared=False),
    ]


def test_a_suite_that_passes_names_nothing():
    """A passing suite yields no failed tests, even if its output mentions failures."""
    assert list(failed_tests(["ok 1 - a failed payment", "# fail 0", "PASS"])) == []


def test_colours_do_not_hide_a_failed_test():
    """Colour codes, which Maven also writes to files, do not hide a failed test."""
    output = MAVEN.replace("[ERROR]", "[\x1b[1;31mERROR\x1b[m]").split("\n")
    assert first_failure(output) == FailedTest("TestPrice", "got 39.99, want 19.99", compared=True)


@pytest.mark.parametrize(
    ("why", "compared"),
    [
        ("AssertionError [ERR_ASSERTION]: expected 0 but got 4", True),
        ('java.sql.SQLException: invalid reply: "x"', False),
    ],
)
def test_without_names_the_first_error_tells_the_reason(why, compared):
    """If no test is named, as with a program that ends in an exception,
    the first error is the reason.
    """
    output = [
        "prices ok",
        f"  {why}",
        "    at Query.<anonymous> (prices.js:44:24)",
        "npm error code 1",
    ]
    assert first_failure(output) == FailedTest("", why, compared=compared)


@pytest.mark.parametrize(
    ("why", "compared"),
    [("expected [98], got [99]", True), ("sql: expected 1 arguments, got 0", False)],
)
def test_assertions_are_distinguished_from_driver_errors(why, compared):
    """A driver error is recognised by the package name with
    which Go errors conventionally begin.
    """
    (found,) = failed_tests(["--- FAIL: TestPrice (0.00s)", f"    shop_test.go:4: {why}", "FAIL"])
    assert found == FailedTest("TestPrice", why, compared=compared)


def test_a_file_that_node_runs_as_one_test_failed_with_its_first_error():
    """If Node runs a file as one test, the reason is its first error,
    not the exit code, which hides assertions.
    """
    why = "AssertionError [ERR_ASSERTION]: 39.99 == 19.99"
    details = [
        "  ---",
        "  exitCode: 1",
        "  signal: ~",
        "  error: 'test failed'",
        "  ...",
        "1..1",
        "# tests 1",
    ]
    lines = [f"# {why}", "# Subtest: shop.js", "not ok 1 - shop.js", *details]
    assert first_failure(lines) == FailedTest("shop.js", why, compared=True)
