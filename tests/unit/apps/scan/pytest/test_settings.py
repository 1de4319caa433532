"""What the options of a check mean."""

from types import SimpleNamespace

import pytest

from straybit.apps.scan.pytest.options import CHECK_OPTIONS, SEED, dest
from straybit.apps.scan.pytest.settings import CheckSettings


@pytest.fixture
def read(tmp_path):
    """Reads options, given by name, as a process of pytest does."""
    usual = {dest(name): default for name, default, _ in CHECK_OPTIONS} | {"straybit_report": "out"}

    def _read(worker=None, **options):
        config = SimpleNamespace(
            stash={SEED: 0},
            rootpath=tmp_path,
            known_args_namespace=SimpleNamespace(
                **{f"straybit_{name}": value for name, value in options.items()}
            ),
            getini=usual.get,
            getoption=lambda name: True,
        )
        if worker is not None:
            config.workerinput = {"workerid": worker, "workercount": 3}
        return CheckSettings(config)

    return _read


@pytest.mark.parametrize(
    ("text", "share"),
    [("60", 0.6), ("60%", 0.6), ("0.6", 0.6), ("0.6%", 0.006), ("1", 0.01), ("1.0", 1)],
)
def test_a_limit_is_a_percentage_or_a_share(read, text, share):
    """A limit is a percentage or a share, so 0.6 means 60 percent."""
    assert read(fail_under=text).fail_under == pytest.approx(share)


def test_workers_share_the_flips(read):
    """Workers split the flips, so the total does not depend on their number."""
    assert [read(worker, flips="20").flips for worker in ("gw0", "gw1", "gw2")] == [7, 7, 6]
    assert read(flips="20").flips == 20


def test_no_report_of_an_earlier_run_is_left(read, tmp_path):
    """The report of an earlier run is removed first, since this run may not write one."""
    old = tmp_path / "out" / "summary.md"
    old.parent.mkdir()
    old.write_text("## 33% of 20 flipped bits were noticed")
    read()
    assert not old.exists()


@pytest.mark.parametrize(
    ("text", "warns"), [("0.9", True), ("1", True), ("0.9%", False), ("60", False)]
)
def test_an_ambiguous_limit_warns(read, text, warns):
    """A number up to 1 without a percent sign gets a warning that names the option."""
    warnings = read(fail_under=text).warnings
    assert [line.startswith(f"--straybit-fail-under {text} is") for line in warnings] == [
        True
    ] * warns


@pytest.mark.parametrize(("text", "seconds"), [("90", 90), ("500ms", 0.5), ("5m", 300)])
def test_the_time_has_a_unit(read, text, seconds):
    """The time limit takes the same durations as the commands."""
    assert read(time=text).time_s == seconds
