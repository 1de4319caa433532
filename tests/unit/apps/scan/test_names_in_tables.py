"""Names of messages in a table of 80 columns."""

from __future__ import annotations

from straybit.apps.scan.report.terminal import NAME_WIDTH, shorten


def test_shortened_names_stay_distinguishable():
    """Shortened names still distinguish a request from its reply, and two files in one folder."""
    folder = "GET /reports/2026/december/orders/of/all/customers"
    names = ["PING", f"{folder}/a.csv", f"{folder}/a.csv (reply)", f"{folder}/b.csv (reply)"]
    short = shorten(names)
    assert short[0] == "PING"
    assert len(set(short)) == len(names)
    assert max(map(len, short)) < NAME_WIDTH
    assert [name.endswith("(reply)") for name in short] == [False, False, True, True]
    alike = [f"{'a' * 40}{letter}{'a' * 40}" for letter in "bcd"]
    assert len(set(shorten(alike))) == 3
