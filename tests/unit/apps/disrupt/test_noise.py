"""What stray rows, queues and derived columns do to a verdict."""

import pytest
from simulated_application import Simulation

from straybit.engine.state.effects import Column


def doubles_in_the_first_trial(app):
    app.step("posts")
    app.insert("post")
    if app.fault() and app.faults == 1:
        app.insert("post")


@pytest.mark.parametrize("run", [3, 8], ids=["in a baseline run", "after a later fault"])
@pytest.mark.parametrize("is_on_wire", [True, False])
def test_a_stray_row_does_not_withdraw_a_duplicate(run, is_on_wire):
    """Both of the doubled rows have the data of their run, and the stray one has not."""

    def scenario(app):
        doubles_in_the_first_trial(app)
        if len(app.runs) == run:
            app.insert("post", tag="weekly digest")
        if not is_on_wire:
            app.runs[-1].writes.clear()

    assert Simulation(scenario).judge(faults=2).verdict == "duplicated"


def test_a_later_duplicate_without_a_fault_does_not_withdraw_one():
    """The proxy has seen the write twice."""

    def scenario(app):
        doubles_in_the_first_trial(app)
        if app.faults == 2 and not app.is_hit:
            app.insert("post")

    assert Simulation(scenario).judge(faults=2).verdict == "duplicated"


def test_noise_in_one_key_leaves_the_others_compared():
    """Somebody else moves one balance, and the doubled payment went to another."""

    def scenario(app):
        app.step("payments")
        app.add("shop", 1999)
        if app.fault() and app.faults == 1:
            app.add("shop", 1999)
        app.add("fees", 70 if app.faults == 3 and not app.is_hit else 5)

    assert Simulation(scenario).judge(faults=2).verdict == "duplicated"


@pytest.mark.parametrize("column", ["", "attempts"])
@pytest.mark.parametrize(("posts", "verdict"), [(1, "survived"), (2, "duplicated")])
def test_a_retried_job_is_judged_by_what_it_stores(column, posts, verdict):
    """Its second attempt is no wrong data."""

    def scenario(app):
        app.step("posts")
        app.insert("jobs", attempts=2 if app.fault() else 1)
        for _ in range(posts if app.is_hit else 1):
            app.insert("post")

    app = Simulation(scenario, bookkeeping=frozenset({Column("db", "jobs", column)}))
    assert app.judge().verdict == verdict


@pytest.mark.parametrize(
    ("usual", "actual", "verdict"),
    [
        ("'{tag}':2 'post':1", "'post':1 '{tag}':2", "survived"),
        ("'{tag}':2 'post':1", "'{tag:.6}':2 'post':1", "survived"),
        ("'{tag}':2 'post':1", "'{tag}':2", "wrong"),
        ("'{tag}':2 'post':1", "'post':1", "wrong"),
        ("{tag} from ann to bob", "{tag} from bob to ann", "wrong"),
        ("{tag} costs 1999", "{tag} costs 19", "wrong"),
        ("about {tag}", "about {tag:.6}", "wrong"),
    ],
)
def test_a_search_column_may_sort_and_stem_generated_words(usual, actual, verdict):
    """Any other difference is still wrong."""

    def scenario(app):
        app.step("posts")
        app.insert("post", words=(actual if app.fault() else usual).format(tag=app.tag))

    assert Simulation(scenario).judge().verdict == verdict
