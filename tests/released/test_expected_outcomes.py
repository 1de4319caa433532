"""When a test may name the dangerous outcome that it expects."""


def test_a_dangerous_outcome_can_be_named_until_the_test_ends(play):
    """A test may expect a dangerous outcome in or after the block.

    Otherwise the failure shows the `with` line.
    """
    result = play(
        """
        import pytest
        from straybit import BitFlip

        def test_inside(cluster):
            with cluster.trial(FLIP) as trial:
                trial.expect_outcome("SPREAD")

        def test_after(cluster):
            with cluster.trial(FLIP) as trial:
                pass
            trial.expect_outcome("SILENT", "SPREAD")
            assert trial.record.expected == "SPREAD"

        def test_never(cluster):
            with cluster.trial(FLIP):  # nobody names this one
                pass
            print("the test goes on")

        @pytest.fixture
        def afterwards(cluster):
            yield
            with cluster.trial(FLIP):
                pass

        def test_in_a_teardown(afterwards):
            pass
        """,
        "--straybit-defences=none",
        "--straybit-budgets=recovered=1s",
    )
    result.assert_outcomes(passed=3, failed=1, errors=1)
    result.stdout.fnmatch_lines(
        ["*: with cluster.trial(*# nobody names this one", "*the test goes on"]
    )
    result.stdout.fnmatch_lines(["ERROR *::test_in_a_teardown*"])
