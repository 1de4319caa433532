"""Porcupine is the oracle for linearizability. `make oracle` builds it."""

import os
import subprocess
from collections import Counter

import msgspec
import pytest

from ..support.key_histories import is_legal, random_operations

pytestmark = [pytest.mark.fetched, pytest.mark.timeout(1800)]

HISTORIES = 30_000


def test_every_verdict_is_that_of_porcupine():
    """The histories have deletes, conditions and unknown results, and many are illegal."""
    histories = [random_operations(seed, at_most=20) for seed in range(HISTORIES)]
    lines = b"\n".join(map(msgspec.json.encode, histories))
    verdicts = subprocess.check_output([os.environ["STRAYBIT_PORCUPINE"]], input=lines).split()

    counts = Counter()
    for seed, (operations, verdict) in enumerate(zip(histories, verdicts, strict=True)):
        ours = is_legal(operations)
        assert ours in (None, verdict == b"true"), f"seed {seed}"
        counts[ours] += 1
    print(f"{counts[True]} legal, {counts[False]} illegal, {counts[None]} undecided")
    assert counts[None] <= HISTORIES / 100
    assert min(counts[True], counts[False]) > HISTORIES / 10
