"""The clauses about a driver's survey."""

import secrets
from contextlib import closing

from .checks import assert_equal, eventually
from .drivers import NodeRole, Presence, assess, facts_for, survey_store
from .run import PrepareWrite, Run


def survey_of(run: Run):
    nodes = {node.name: node for node in run.server.nodes}
    return survey_store("store", run.shared.nodes, lambda name: closing(run.connect(nodes[name])))


def a_survey_lists_the_users_data_and_changes_nothing(run: Run) -> None:
    name = f"orders{secrets.token_hex(4)}"
    run.server.add_users_data(name)
    before = run.server.inventory()

    def check() -> None:
        survey = survey_of(run)
        assert_equal(survey.why_no_datasets, "", "a survey must list the user's data")
        are_keys = [one.kind in ("database", "key space") for one in survey.datasets]
        names = " ".join(one.name for one in survey.datasets)
        assert any(are_keys) or name in names, f"a survey must list the user's data, got {names}"
        assert "straybit_" not in names, "a survey must not list our data"

    eventually(check)
    assert_equal(run.server.inventory(), before, "a survey must change nothing")


def a_survey_has_the_roles_and_decides_each_weakness(run: Run, prepare: PrepareWrite) -> None:
    """A weakness with a misspelt setting would stay possible for ever."""
    prepare(run).send(run.connect())
    leader, follower = run.leader().name, run.follower().name

    survey = survey_of(run)

    assert_equal([one.unseen for one in survey.nodes.values()], [{}, {}], "a node must answer")
    roles = {name: (one.role, one.follows) for name, one in survey.nodes.items()}
    expected = {leader: (NodeRole.LEADER, ""), follower: (NodeRole.FOLLOWER, leader)}
    assert_equal(roles, expected, "a survey must have the roles")
    facts = facts_for(run.server.kind)
    for weakness in facts.weaknesses:
        if weakness.when.keys() - facts.in_config.keys() and not weakness.process:
            found = assess(weakness, survey)
            assert found.presence is not Presence.POSSIBLE, (
                f"a survey must decide: {found.evidence}"
            )
