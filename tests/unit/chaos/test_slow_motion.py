"""The factor of slow motion, and its effect on toxics."""

import itertools
import time
from types import SimpleNamespace

import pytest

from straybit.chaos.slow_motion import choose_factor, measure_share, slow_down_toxic
from straybit_faults.toxics import TOXICS


@pytest.mark.parametrize(
    ("shares", "factor"), [([1.0], 1), ([0.3, 0.3, 0.9], 1), ([0.3, 0.7], 2), ([0.5, 0.3], 4)]
)
def test_only_lasting_load_slows_the_model_down(shares, factor):
    """The best measurement counts."""
    assert choose_factor(itertools.cycle(shares).__next__) == factor


def test_waiting_for_a_processor_lowers_the_share(monkeypatch):
    """A tenth of a second of work that takes four tenths had a quarter of a processor."""
    with monkeypatch.context() as patch:
        ticks = SimpleNamespace(monotonic=iter([0, 0.4]).__next__, thread_time=time.thread_time)
        patch.setattr("straybit.chaos.slow_motion.time", ticks)
        assert measure_share() == pytest.approx(0.25)


@pytest.mark.parametrize("kind", TOXICS)
def test_every_time_of_a_toxic_is_stretched(kind):
    """Sizes, counts and shares stay as they are."""
    times = {"delay", "duration", "jitter", "latency", "timeout"}
    attributes = dict.fromkeys(TOXICS[kind].__struct_fields__, 8)
    expected = {name: 32 if name in times else 8 for name in attributes}
    if kind == "bandwidth":
        expected["rate"] = 2
    assert slow_down_toxic(kind, attributes, 4) == expected
