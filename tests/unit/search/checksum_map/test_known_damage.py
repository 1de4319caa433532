"""Damage that stays in a user's own cluster during a map."""

from straybit.engine.state.lines import BaselineLines


def test_known_damage_may_heal_and_hides_no_new_damage():
    """A restart may remove a wrong line, and that is no loss."""
    right = "owner ann\nprice 19.99"
    baseline = BaselineLines(right, right, is_reset=False)
    tolerant = baseline.tolerating(baseline.count("owner ann\nprice 99.99"))

    def compare(text):
        return tolerant.compare(tolerant.count(text), is_exact=True)

    assert compare(right) == compare("owner ann\nprice 99.99") == {}
    assert compare("owner ann\nprice 39.99") == {"a wrong line": "price 39.99"}
    assert compare("price 19.99") == {"a line too few": "owner ann"}
