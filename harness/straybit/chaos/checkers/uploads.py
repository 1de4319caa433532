"""Find the S3 uploads that a faulty balancer corrupted, and that may have been stored unnoticed."""

from __future__ import annotations

from urllib.parse import quote, unquote

from straybit.chaos.checkers.attribution import object_of
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.history.operations import READ_BACK_STAGES, Origin
from straybit.chaos.history.records import TrialHistory
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


def unjudged_uploads(findings: TrialFindings) -> list[str]:
    """Return the paths of the corrupted S3 uploads that may have been stored unnoticed.

    Reading an object back settles that. If nobody tried to, a rejection of that upload is enough.
    """
    if not findings.history.changes_uploads:
        return []
    tried = {answer.about for answer in findings.clients.reread}
    read_back = {answer.about for answer in findings.clients.reread if not answer.lost}
    absent = _found_absent(findings.history)
    paths = []
    for receipt in filter(_is_changed_upload, findings.detection.receipts):
        path = object_of(receipt)
        notices = findings.detection.by_receipt[receipt.seq]
        is_rejected = any(not notice.is_sure for notice in notices)
        is_read = path in read_back or quote(unquote(path.partition("?")[0])) in absent
        if not is_read and (path in tried or not is_rejected):
            paths.append(path)
    return list(dict.fromkeys(paths))


def _found_absent(history: TrialHistory) -> set[str]:
    """Return the paths of the S3 objects that no server had when probed after the fault."""
    is_absent: dict[str, bool] = {}
    for read in history.log:
        if read.origin is Origin.PROBE and read.stage in READ_BACK_STAGES:
            has_found_nothing = read.is_ok and read.result is None
            is_absent[read.path] = has_found_nothing and is_absent.get(read.path, True)
    return {path for path in is_absent if is_absent[path]}


def describe_unjudged(findings: TrialFindings) -> str:
    """Return why a trial cannot tell whether a corrupted S3 upload was stored, or ""."""
    if findings.history.ended is None or findings.is_harm_proven or findings.stays_broken:
        return ""
    paths = unjudged_uploads(findings)
    if not paths or not findings.detection.detections:
        return ""
    return (
        f"cannot tell whether the changed upload of {paths[0]} was stored. If it is the test's, "
        "send it with cluster.s3, or name the server's rejection in `checks`"
    )


def _is_changed_upload(receipt: Receipt) -> bool:
    is_upload = receipt.direction is Direction.UP and (receipt.identity or "").startswith("PUT ")
    return is_upload and bool(receipt.bytes) and not receipt.control
