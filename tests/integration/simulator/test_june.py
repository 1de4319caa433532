"""June 2008 on virtual time:
the scenario, and the behaviour of requests, digests and clients that it relies on.
"""

import hashlib

import pytest

from straybit import BitFlip
from straybit.chaos.faults.flips import toxic_of
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.workload.s3_clients import MODES
from straybit.journal.records import Verdict
from straybit.outcome import Outcome
from straybit.search.ledger_client import BUCKET
from straybit.search.scenarios import COMPARISON, find_scenario
from straybit.search.scenarios.june_2008.plan import june_plan
from straybit.search.scenarios.perform import perform
from straybit.targets.reference.settings import Settings
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.defences import GROUPS

from .conftest import SMALL

SEED = 2
BODY = b"four score and seven"
COVERED = [mode.name for mode in MODES.values() if mode.checksum]
BARE = [mode.name for mode in MODES.values() if not mode.checksum]
COUNTS = ("straybit_checksum_requests_total", "straybit_checksum_rejected_total")


def flip(**how):
    """A bit of the body of a request from lb-1 to storage-1."""
    aim = {"message": "request", "field": "body", "bit": 9, **how}
    return BitFlip("lb-1:storage-1", **aim)


class Clients(dict):
    """Clients of lb-1 by mode, each created on first use, since boto3 is slow to create one."""

    def __init__(self, cluster):
        self.cluster = cluster

    def __missing__(self, mode):
        return self.setdefault(mode, self.cluster.s3("lb-1", mode))


@pytest.fixture
def s3(cluster):
    """A running cluster with these defences, the bucket in it, and clients of lb-1 by mode."""

    def start(defences=()):
        here = cluster(defences=defences)
        clients = Clients(here)
        assert clients["today-default"].create_bucket(BUCKET).ok
        return here, clients

    return start


def damage(here):
    """Flip one bit of every body from lb-1 to the storage nodes of its region."""
    for number in (1, 2, 3):
        toxic = toxic_of(flip(), here.topology)
        here.proxy.add_toxic(
            f"lb-1:storage-{number}", toxic.kind, {**toxic.attributes, "every": 1}, name="t"
        )


def events(here, kind):
    """Service and fields of every line of that kind in the logs."""
    return [(o.source, o.fields) for o in here.observers.seen(kind)]


def counted(here, name, *wanted):
    """These metrics of a service."""
    found = {sample.name: sample.value for sample in here.control(name).metrics()}
    return tuple(found[each] for each in wanted)


def test_june_fails_undefended_as_published(play):
    """Every damaged object is stored and acknowledged, nothing is detected,
    and every row of the story matches.
    """
    result = play("june-2008", seed=1, topology=SMALL)
    assert result.verdict is Verdict.NOT_MET
    (story,) = [table for table in result.tables if table.name == COMPARISON]
    assert [row for row in story.rows if row[1] != "yes"] == []
    faults = [trial for trial in result.trials if trial.kind == "fault"]
    assert {trial.outcome for trial in faults} == {Outcome.SILENT}
    assert len(faults) == len(june_plan(SMALL, 1).damaged)


@pytest.fixture(scope="module")
def defended(tmp_path_factory):
    """June 2008 with the defences of its time, played once."""
    names = GROUPS["2008"]
    settings = Settings(
        defences=names, backend="sim", seed=SEED, topology=SMALL, budgets=budgets_with()
    )
    with SimBackend() as backend:
        folder = tmp_path_factory.mktemp("june") / "run"
        return perform(
            find_scenario("june-2008"), settings, backend, folder, command="straybit run"
        )


def test_june_is_met_with_the_defences_of_2008(defended):
    """Writes with a checksum are refused by name, the rest is found by the scan,
    and the right balancer is named.
    """
    assert (defended.verdict, [e.text for e in defended.expectations if not e.met]) == (
        Verdict.MET,
        [],
    )
    faults = [trial for trial in defended.trials if trial.kind == "fault"]
    ends = {(t.outcome, t.detected_by, MODES[t.id.split("/")[0]].checksum != "") for t in faults}
    assert ends == {(Outcome.DETECTED, ("content-checksum",), True), (Outcome.SILENT, (), False)}
    assert [alarm.culprit for alarm in defended.alarms] == [june_plan(SMALL, SEED).balancer]
    assert defended.false_alarms == ()
    assert max(trial.phases.recovered_s for trial in defended.trials) < 0.2  # one round of probes
    assert all(trial.replay.startswith("straybit run june-2008 ") for trial in defended.trials)
    check_receipts(
        defended
    )  # a test of its own could go to another worker, which would play June again


def check_receipts(defended):
    """Check that each damaged request has its three times in order,
    and the byte that the plan drew for it.
    """
    plan = june_plan(SMALL, SEED)
    drawn = {write.key: 8 * plan.drawn(write).byte(write.size) for write in plan.damaged}
    trials = {t.id: t for t in defended.trials if t.kind == "fault"}
    assert trials.keys() == drawn.keys()
    for key, trial in trials.items():
        (receipt,) = trial.receipts
        assert receipt.sent < receipt.delivered <= receipt.felt  # a processor takes no time here
        assert receipt.field_bit // 8 * 8 == drawn[key]


def test_each_mode_sends_its_own_digest(s3):
    """A balancer logs the checksum header that the client's mode is known to send, or none."""
    here, clients = s3()
    for mode in MODES:
        clients[mode].put(BUCKET, mode, BODY)
        (line,) = [
            fields
            for _, fields in events(here, "request")
            if fields["target"] == f"/{BUCKET}/{mode}"
        ]
        assert line["checksum"] == MODES[mode].checksum.split(", ")[0].lower(), mode
        assert (line["method"], line["status"], line["tries"], line["code"]) == (
            "PUT",
            200,
            1,
            "",
        ), mode


@pytest.mark.parametrize("mode", COVERED)
def test_a_damaged_body_with_a_digest_is_refused_and_not_stored(s3, mode):
    """The client gets S3's error code, the coordinator and the balancer count the refusal,
    and nothing is stored.
    """
    here, clients = s3(GROUPS["2008"])
    damage(here)
    reply = clients[mode].put(BUCKET, "k", BODY)
    code = "XAmzContentSHA256Mismatch" if mode == "today-signed" else "BadDigest"
    assert (reply.ok, reply.status, reply.code) == (False, 400, code)
    assert clients[mode].get(BUCKET, "k").code == "NoSuchKey"
    ((source, fields),) = events(here, "refused")
    told = {name: fields[name] for name in ("defence", "method", "target", "code")}
    assert told == {
        "defence": "content-checksum",
        "method": "PUT",
        "target": f"/{BUCKET}/k",
        "code": code,
    }
    assert here.control(source).metric("straybit_detections_total", defence="content-checksum") == 1
    assert counted(here, "lb-1", *COUNTS) == (1, 1)
    assert counted(here, "lb-2", *COUNTS) == (0, 0)


@pytest.mark.parametrize("mode", BARE)
def test_a_damaged_body_without_a_digest_is_stored_under_a_matching_etag(s3, mode):
    """One bit differs, the ETag is that of the damaged bytes, and no read detects it."""
    here, clients = s3(GROUPS["2008"])
    damage(here)
    reply = clients[mode].put(BUCKET, "k", BODY)
    got = clients["today-default"].get(BUCKET, "k")
    assert got.body == bytes([BODY[0], BODY[1] ^ 2, *BODY[2:]])
    assert reply.etag == got.etag == hashlib.md5(got.body, usedforsecurity=False).hexdigest()
    assert events(here, "refused") == []
    assert counted(here, "lb-1", *COUNTS) == (0, 0)


def test_without_the_defence_digests_are_not_even_read(s3):
    """Whatever a client announced, its damaged body is stored, no checksum is kept,
    and nobody notices.
    """
    here, clients = s3()
    damage(here)
    for mode in MODES:
        assert clients[mode].put(BUCKET, mode, BODY).ok, mode
        got = clients["today-default"].get(BUCKET, mode)
        assert (got.ok, got.noticed_by) == (True, ""), mode
        assert got.body != BODY, mode


def test_stored_checksums_come_back_and_clients_check_them(s3):
    """An object that changed at rest is noticed by the client that asked for its checksum,
    and read by the others.
    """
    here, clients = s3(GROUPS["2008"])
    for mode in ("today-crc32", "today-sha256", "today-default"):
        assert clients[mode].put(BUCKET, mode, BODY).ok, mode
        for number in (1, 2, 3):
            here.control(f"storage-{number}").rot(BUCKET, mode, 0, 0)
        assert clients[mode].get(BUCKET, mode).noticed_by == "client:checksum", mode
        assert clients["2008-md5"].get(BUCKET, mode).body == b"g" + BODY[1:], mode


def test_clients_send_the_same_bytes_on_every_run(s3):
    """Dates, invocation ids and signatures are constants,
    so the bytes around a flip are the same in every run.
    """
    contexts = []
    for _ in range(2):
        here, clients = s3()
        for name in ("x-amz-date", "amz-sdk-invocation-id", "authorization"):
            toxic = toxic_of(
                BitFlip("client:lb-1", message="request", field=f"header.{name}", bit=9),
                here.topology,
            )
            here.proxy.add_toxic("client:lb-1", toxic.kind, toxic.attributes, name=name)
        clients["today-default"].put(BUCKET, "k", BODY)
        contexts.append([receipt.context for receipt in here.proxy.receipts()])
        here.close()
    assert len(contexts[0]) == 3
    assert contexts[0] == contexts[1]


def test_a_balancer_that_does_not_answer_is_a_read_that_timed_out(s3):
    """Without an answer, boto3 raises its usual error exactly at the deadline."""
    here, clients = s3()
    here.pause("lb-1")
    began = here.clock.now()
    reply = clients["today-default"].put(BUCKET, "k", BODY)
    assert (reply.status, reply.code) == (0, "ReadTimeoutError")
    assert here.clock.now() - began == pytest.approx(here.spec.rules.deadline_s)


@pytest.mark.parametrize(("key", "code"), [("k" * 1025, "KeyTooLongError"), ("none", "NoSuchKey")])
def test_a_key_that_cannot_be_read_gives_the_error_code_of_s3(s3, key, code):
    """A missing key gives a reply with an error code, not an exception."""
    _, clients = s3()
    assert clients["today-default"].get(BUCKET, key).code == code


def test_copies_ranges_lists_parts_and_deletions_work(s3):
    """Copies, ranges, lists, uploads in parts and deletions are those of the real nodes."""
    _, clients = s3(GROUPS["2008"])
    boto3 = clients["today-default"]._client
    assert clients["today-default"].put(BUCKET, "k", BODY).ok
    boto3.copy_object(Bucket=BUCKET, Key="copy", CopySource=f"{BUCKET}/k")
    assert boto3.get_object(Bucket=BUCKET, Key="copy", Range="bytes=0-3")["Body"].read() == BODY[:4]
    upload = boto3.create_multipart_upload(Bucket=BUCKET, Key="parts")["UploadId"]
    part = boto3.upload_part(Bucket=BUCKET, Key="parts", UploadId=upload, PartNumber=1, Body=BODY)
    parts = {
        "Parts": [{"PartNumber": 1, "ETag": part["ETag"], "ChecksumCRC32": part["ChecksumCRC32"]}]
    }
    boto3.complete_multipart_upload(
        Bucket=BUCKET, Key="parts", UploadId=upload, MultipartUpload=parts
    )
    assert clients["today-default"].delete(BUCKET, "k").ok
    assert [each["Key"] for each in boto3.list_objects_v2(Bucket=BUCKET)["Contents"]] == [
        "copy",
        "parts",
    ]


def test_a_balancer_that_was_killed_counts_anew(s3):
    """Counts are kept in memory, so a restarted balancer starts from zero."""
    here, clients = s3()
    clients["2008-md5"].put(BUCKET, "k", BODY)
    assert counted(here, "lb-1", *COUNTS) == (1, 0)
    here.restart("lb-1")
    assert counted(here, "lb-1", *COUNTS) == (0, 0)


@pytest.mark.parametrize(
    ("defences", "outcome"), [((), Outcome.SILENT), (GROUPS["2008"], Outcome.DETECTED)]
)
def test_a_trial_of_a_flip_in_a_request_runs_on_it(cluster, defences, outcome):
    """A user's own flip in a body is delivered, felt and judged as on processes."""
    here = cluster(defences=defences)
    with here.trial(flip()) as trial:
        trial.expect_outcome(outcome)
    assert all(receipt.felt is not None for receipt in trial.record.receipts)


@pytest.mark.parametrize(
    "aimed",
    [
        BitFlip("lb-1:storage-1", message="request", field="target", bit=70),
        BitFlip("lb-1:storage-1", message="reply", field="status", bit=1, direction="down"),
        BitFlip("client:lb-1", message="request", field="body", bit=9),
        BitFlip("storage-1:storage-2", message="request", field="body", bit=9),
        BitFlip("storage-1:gossip-1", message="place", field="peer", bit=1),
    ],
    ids=str,
)
def test_every_link_carries_flips(cluster, aimed):
    """Heads, replies, and links of clients and of storage nodes:
    each flip is sent and delivered.
    """
    with cluster().trial(aimed) as trial:
        trial.expect_outcome("MASKED", "SILENT", "DETECTED", "SPREAD")
    (receipt,) = trial.record.receipts
    assert receipt.sent < receipt.delivered


def test_links_without_a_toxic_hand_requests_over_as_they_are(s3):
    """A toxic on one link leaves bodies on others alone."""
    here, clients = s3()
    toxic = toxic_of(flip(), here.topology)
    here.proxy.add_toxic("lb-1:storage-1", toxic.kind, {**toxic.attributes, "every": 1}, name="t")
    bodies = {}
    for number in range(12):
        clients["2008-plain"].put(BUCKET, f"k{number}", BODY)
    for _, fields in events(here, "request"):
        if fields["target"].startswith(f"/{BUCKET}/k"):
            key = fields["target"].rpartition("/")[2]
            bodies.setdefault(fields["coordinator"], []).append(
                clients["2008-plain"].get(BUCKET, key).body == BODY
            )
    assert bodies.keys() == {"storage-1", "storage-2", "storage-3"}
    assert {name: set(right) for name, right in bodies.items()} == {
        "storage-1": {False},
        "storage-2": {True},
        "storage-3": {True},
    }


def test_no_fault_is_armed_if_requests_fail_before_it(monkeypatch, tmp_path):
    """What fails before the fault would be blamed on it."""
    monkeypatch.setattr(
        "straybit.search.scenarios.june_2008.play.June.run_baseline", lambda _: False
    )
    monkeypatch.setattr(
        "straybit.search.scenarios.june_2008.play.June.arm",
        lambda _: pytest.fail("armed all the same"),
    )
    with SimBackend() as backend:
        result = perform(
            find_scenario("june-2008"), Settings(backend="sim", topology=SMALL), backend, tmp_path
        )
    assert result.reasons == ("nothing was tested: there is no trial and no expectation",)
