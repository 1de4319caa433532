"""What decides the exit code of `straybit follow`, and what its journal keeps out of the files."""

import json
from unittest.mock import Mock

import pytest

from straybit.apps.follow.files import rewrite
from straybit.apps.follow.history.file import HISTORY_FILE, HistoryWriter
from straybit.apps.follow.hops import Route
from straybit.apps.follow.options import FollowOptions
from straybit.apps.follow.recorder import BaselineRecorder
from straybit.journal.file import JOURNAL, Journal
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application

from .test_hops import NOTICED, UNNOTICED, UNSEEN, hop

BASELINE = Route("19.99", (hop(NOTICED), hop(NOTICED, "queue", "worker")))


def record(folder, route, baseline=None, *, ends=True):
    """Write the journal of a run that found this route, and return the result."""
    with Journal(folder / JOURNAL) as journal:
        recorder = BaselineRecorder(
            journal, FollowOptions(test=["true"]), HistoryWriter(folder / HISTORY_FILE)
        )
        recorder.route_changed(route)
        if ends:
            recorder.end(baseline)
    return rewrite(folder)


@pytest.mark.parametrize(
    ("first", "baseline", "verdict"),
    [(NOTICED, None, "met"), (NOTICED, BASELINE, "no-verdict"), (UNNOTICED, BASELINE, "not-met")],
)
def test_an_untried_hop_neither_keeps_nor_loses_its_protection(tmp_path, first, baseline, verdict):
    """A run that ran out of time does not pass its baseline, and only fails for a finished hop."""
    untried = hop(UNSEEN, "queue", "worker", finished=False, noticed_by="no time")
    result = record(tmp_path, Route("19.99", (hop(first), untried), finished=False), baseline)
    assert result.verdict == verdict
    assert "the hop from queue to worker, in LPUSH orders: no time" in result.not_tested


def test_the_hops_of_a_killed_run_can_be_reported(tmp_path):
    """A journal without an end has no verdict, but keeps its hops."""
    result = record(tmp_path, Route("19.99", (hop(),), finished=False), ends=False)
    assert result.verdict == "no-verdict"
    assert "nobody noticed 99.99" in (tmp_path / "summary.md").read_text()


def test_secrets_of_an_env_file_are_masked_under_any_name(tmp_path, monkeypatch):
    """The compose file passes the secret on as MOTTO, and a service logs only its value."""
    (tmp_path / ".env").write_text("API_TOKEN=lemon-tree-47\n")
    model = {"name": "shop", "services": {"web": {"environment": {"MOTTO": "lemon-tree-47"}}}}
    module = "straybit.targets.compose"
    monkeypatch.setattr(f"{module}.containers.application.compose_version", Mock())
    monkeypatch.setattr(
        f"{module}.description.asking.ask_docker", Mock(return_value=json.dumps(model))
    )
    Application(Mock(containers=lambda _: []), [str(tmp_path / "compose.yaml")])
    record(tmp_path, Route("19.99", (hop(NOTICED, noticed_by="web: bad lemon-tree-47"),)))
    assert '"web: bad ***"' in (tmp_path / "way.json").read_text()


def test_a_secret_that_becomes_known_late_is_masked_in_all_reports(tmp_path):
    """A hop may quote a token that only a later message shows to be one."""
    record(tmp_path, Route("19.99", (hop(NOTICED, noticed_by="web: bad plum-tree-48"),)))
    gate.learn_secret("plum-tree-48")
    rewrite(tmp_path)
    assert [path.name for path in tmp_path.iterdir() if "plum" in path.read_text()] == [JOURNAL]
