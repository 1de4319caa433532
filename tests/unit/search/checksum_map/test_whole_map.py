"""The planner, the judge and the verdicts together, on a cluster that only writes histories."""

import itertools
from dataclasses import dataclass, field, replace

import msgspec
import pytest

from straybit import BitRot, Provoke
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.chaos.trial.budgets import BUDGETS
from straybit.engine.capture.messages import CapturedMessage
from straybit.journal.result import fold
from straybit.report.template import template
from straybit.search.checksum_map.judge import judge_round
from straybit.search.checksum_map.model import ClusterOutline, Holdings, RoundObservation
from straybit.search.checksum_map.notebook import Notebook
from straybit.search.checksum_map.objections import in_log_line
from straybit.search.checksum_map.picture import draw
from straybit.search.checksum_map.places import FilePlace, MessagePlace
from straybit.search.checksum_map.planner import RoundPlanner
from straybit.search.checksum_map.report import ProtectionMap, terminal_lines
from straybit.search.checksum_map.roles import Roles
from straybit.search.checksum_map.verdicts import make_row
from straybit.target import Exit
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction, Field

RESTART = Provoke("restart", "a")
FIELDS = ("owner", "price", "label", "colour", "size", "note")


def message(kind, names, value=b"value"):
    fields = tuple(Field(name, index * len(value), len(value)) for index, name in enumerate(names))
    return CapturedMessage(
        link="a:b",
        wire="valkey-bus",
        connection=0,
        direction=Direction.UP,
        kind=kind,
        identity=kind,
        data=value * len(names),
        fields=fields,
    )


@dataclass
class Cluster:
    """`reactions` says what node b does about a flip in each kind, by field or for all of them."""

    reactions: dict
    names: tuple = FIELDS
    value: bytes = b"value"
    gap_s: float = 0.5
    noise: str = ""
    only_at_restart: tuple = ()
    state: list = field(default_factory=list)
    crashes_in: int = 0
    renewals: int = 0
    missing_logs: tuple = ()

    def run(self, round):
        if round.needs_new_cluster:
            self.state, self.crashes_in = [], 0
            self.renewals += 1
        before = Holdings({"b": " ".join(self.state)})
        history = TrialHistory(budgets=BUDGETS, ended=99.0, missing_logs=self.missing_logs)
        self.crashes_in -= 1
        if self.crashes_in == 0:
            history.exits = (Exit(service="b", status=1, t=9.0),)
        lines = [(tick / 4, self.noise) for tick in range(80) if round.shots]
        sent = [
            k for k in self.reactions if round.event == RESTART or k not in self.only_at_restart
        ]
        for number, shot in enumerate(round.shots):
            if shot.place.kind in sent:
                lines += self.receive(shot, 1 + number * self.gap_s, history)
        objections = [in_log_line("b", at, line, checks={}, services="ab") for at, line in lines]
        return RoundObservation(
            history=history,
            is_new_cluster=round.needs_new_cluster,
            before=before,
            after=Holdings({"b": " ".join(self.state)}),
            objections=list(filter(None, objections)),
            messages={place(kind): [message(kind, self.names, self.value)] * 3 for kind in sent},
        )

    def receive(self, shot, at, history):
        wrong = f"{shot.spot}-{dict(shot.fault.aim.attributes)['choice']}"
        receipt = Receipt(
            link="a:b", proxy="a:b", direction=Direction.UP, was="value", became=wrong
        )
        receipt = msgspec.structs.replace(receipt, seq=len(history.faults), sent=at, delivered=at)
        history.faults.append(FaultPeriod(name=str(shot.fault), began=0.0, receipts=(receipt,)))
        reaction = "" if shot.fault.control else self.reactions[shot.place.kind]
        if isinstance(reaction, dict):
            reaction = reaction.get(shot.spot, reaction.get("*", ""))
        if "stores" in reaction:
            self.state.append(wrong)
        if reaction == "crashes":
            history.exits = (Exit(service="b", status=1, t=at),)
        if reaction == "crashes later":
            self.crashes_in = 1
        return [(at + 0.01, reaction)]


def place(kind):
    return MessagePlace(caller="peers", callee="peers", port=7, wire="valkey-bus", kind=kind)


def draw_map(cluster, *, can_renew=True, enclosed=("peers",), max_rounds=99, **options):
    outline = ClusterOutline(
        roles=Roles({"peers": ("a", "b")}, {}),
        nodes={"peers": ["a", "b"]},
        restarts=[RESTART],
        enclosed=frozenset(enclosed),
        can_renew=can_renew,
    )
    notebook = cluster.notebook = Notebook(outline)
    planner = RoundPlanner(notebook, **options)
    for _, round in zip(range(max_rounds), planner.rounds(), strict=False):
        if round.needs_new_cluster and not can_renew:
            break
        notebook.add(judge_round(round, cluster.run(round), notebook.usual_during(round.event)))
    rows = [
        make_row(one, notebook, file="c.yaml", why_stopped="stop") for one in planner.selected()
    ]
    return {row.what: row for row in rows}


def verdicts(cluster, **options):
    return {what: row.verdict for what, row in draw_map(cluster, **options).items()}


MIXED = {"ping": "error: frame refused", "pong": "", "meet": "stores"}


@pytest.mark.parametrize("gap_s", [0.5, 0.001])
def test_each_kind_gets_its_own_verdict(gap_s):
    """Also if the next flip arrives before the last one's rejection is logged."""
    assert verdicts(Cluster(MIXED, gap_s=gap_s)) == {
        "ping": "protected",
        "pong": "no check seen",
        "meet": "unprotected",
    }


def test_a_control_finds_nothing():
    """Without a changed bit, no row is protected or unprotected."""
    assert set(verdicts(Cluster(MIXED), is_control=True).values()) == {"no check seen"}


@pytest.mark.parametrize(
    ("cluster", "verdict"),
    [
        (Cluster({"ping": "bad checksum, and it stores the value"}), "unprotected"),
        (Cluster({"ping": {"note": "stores", "*": "bad checksum"}}), "unprotected"),
        (Cluster({"ping": {"note": "", "*": "bad checksum"}}), "no check seen"),
        (Cluster({"ping": {name: f"invalid {name}" for name in FIELDS}}), "no check seen"),
        (Cluster({"ping": "invalid owner"}, names=("owner",)), "no check seen"),
        (Cluster({"ping": "bad checksum"}, names=("owner",)), "protected"),
        (Cluster({"ping": {name: f'frame refused: "{name}"' for name in FIELDS}}), "protected"),
        (Cluster({"ping": ""}, noise="warning: the disk is slow"), "no check seen"),
    ],
    ids=["logs-only", "gap", "silent-gap", "rules", "one-rule", "one-field", "quoted", "noise"],
)
def test_only_a_checksum_is_protection(cluster, verdict):
    """A check that is ignored or partial, a rule, and a steady warning are no protection."""
    assert verdicts(cluster) == {"ping": verdict}


def test_a_place_is_not_protected_before_all_its_fields_were_tried():
    """A run that ends early rules out an all-clear."""
    row = draw_map(Cluster({"ping": {"note": "stores", "*": "bad checksum"}}), max_rounds=4)["ping"]
    assert (row.verdict, row.is_open) == ("not tried", True)


def test_a_crash_is_traced_to_its_place_on_a_new_cluster():
    """The places that shared its round are cleared."""
    cluster = Cluster({"meet": "", "ping": "crashes", "pong": "bad checksum"})
    expected = {"meet": "no check seen", "ping": "unprotected", "pong": "protected"}
    assert verdicts(cluster) == expected
    assert cluster.renewals


def test_a_late_crash_is_not_blamed_on_the_next_place_and_not_forgotten():
    """Harm whose cause was never found rules out an all-clear."""
    cluster = Cluster({"meet": {"owner": "crashes later"}, "ping": ""})
    assert verdicts(cluster)["ping"] == "no check seen"
    assert cluster.notebook.unexplained_harm() == ["b exited"]


def test_harm_on_a_cluster_that_cannot_be_renewed_leaves_its_rows_open():
    """Neither place is blamed, and neither is cleared."""
    rows = draw_map(Cluster({"meet": "", "ping": "crashes"}), can_renew=False).values()
    assert {(row.verdict, row.is_open) for row in rows} == {("no check seen", True)}


def test_the_test_of_a_finding_provokes_its_message():
    """The printed test is valid Python, with the flip and the event."""
    row = draw_map(Cluster({"meet": {"price": "stores"}}, only_at_restart=("meet",)))["meet"]
    compile(row.test, "test", "exec")
    assert 'Toxic("bitflip", "peers:peers..7", choice=0, message="meet", path="price")' in row.test
    assert 'Provoke("restart", "a")' in row.test


@pytest.mark.parametrize(("enclosed", "verdict"), [(["peers"], "unprotected"), ([], "not tried")])
def test_an_address_is_flipped_only_on_a_network_without_a_way_out(enclosed, verdict):
    """Elsewhere, a node could connect to a stranger."""
    cluster = Cluster({"meet": "stores"}, value=b"192.0.2.7")
    assert verdicts(cluster, enclosed=enclosed) == {"meet": verdict}


def test_silence_proves_nothing_without_a_log():
    """A wrong value still counts."""
    rows = draw_map(Cluster({"ping": "", "meet": "stores"}, missing_logs=("b",)))
    assert (rows["ping"].verdict, rows["meet"].verdict) == ("not tried", "unprotected")
    assert "b has no log" in rows["ping"].why


def test_with_a_time_limit_files_take_turns_with_messages():
    """A file comes right after the restart, however many messages are waiting."""
    cluster = Cluster(dict.fromkeys(["ping", "pong", "meet"], "bad checksum"))
    notebook = Notebook(
        ClusterOutline(
            roles=Roles({"peers": ("a", "b")}, {}), nodes={"peers": ["a", "b"]}, restarts=[RESTART]
        )
    )
    files = {FilePlace("peers", "/data/log"): BitRot("a")}
    events = []
    for round in itertools.islice(RoundPlanner(notebook).rounds(is_time_limited=True), 6):
        events.append(round.event)
        seen = cluster.run(round) if round.event else RoundObservation(history=None)
        notebook.add(judge_round(round, replace(seen, files=files), ()))
    assert events[2:] == [RESTART, None, Provoke("traffic"), None]


def test_the_rows_that_were_not_tried_take_one_line():
    """The page keeps their details behind that line."""
    rows = (
        *draw_map(Cluster(MIXED), max_rounds=1).values(),
        draw_map(Cluster({"fail": ""}))["fail"],
    )
    protection = ProtectionMap(nodes={"peers": ("a", "b")}, rows=rows)
    context = {"map": protection, "result": fold([]), "picture": draw(protection.nodes, rows)}
    summary, page = (
        template(f"protection.{kind}.j2", "straybit.search.checksum_map").render(context)
        for kind in ("md", "html")
    )
    for text in ("\n".join(terminal_lines(protection, fold([]))), summary):
        assert "Not tried: 3 kinds" in text
        assert "fail" in text
        assert "pong" not in text
    shown, folded = page.split("<summary>Not tried: 3 kinds (stop).")
    assert (shown.count('<tr id="place-'), folded.count('<tr id="place-')) == (1, 3)
