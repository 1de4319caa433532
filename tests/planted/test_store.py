"""The manual's tests fail on every defective S3 store, and pass on every correct one.

The cases are played as those of test_gossip.py are, with the nodes and tests in store/.
"""

import re
import shutil
from pathlib import Path

import pytest

from . import test_gossip as gossip
from .test_gossip import Case

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]

CHANGED = "other bytes than were written"
LOST = "as if it were not there|acknowledged writes"

WITHOUT_VERDICT = [
    Case("test_md5", "hashes-first-buffer", "unchanged large upload .* BadDigest"),
    Case("test_crc32", "swaps-crc-bytes", "unchanged small upload .* BadDigest"),
]
"""These stores also reject sound uploads, so a rejection proves nothing."""
CASES = [
    Case("test_md5", "none"),
    Case("test_md5", "no-multipart"),
    Case("test_md5", "storage-1-trusts-all", "md5 missed"),
    Case("test_md5", "trusts-large", "md5 missed"),
    Case("test_md5", "trusts-parts", "md5 missed .*uploadId"),
    Case("test_md5", "stores-rejected", CHANGED),
    Case("test_md5", "copies-rejected", CHANGED),
    Case("test_md5", "deletes-previous", LOST),
    Case("test_md5", "erases-on-rejection", LOST),
    Case("test_md5_at_a_rate", "none"),
    Case("test_md5_at_a_rate", "storage-2-trusts-all", "md5 missed"),
    Case("test_crc32", "none"),
    Case("test_crc32", "gets-stuck", "ServiceUnavailable"),
    Case("test_own_upload", "none"),
    Case("test_own_upload", "stores-rejected", CHANGED),
    Case("test_replication", "none"),
    Case("test_replication", "copies-unchecked", CHANGED),
    Case("test_kill", "none"),
    Case("test_kill", "erases-on-start", LOST),
    Case("test_kill", "loses-one-on-start", LOST),
    Case("test_kill", "starts-read-only", "put through lb failed: 503"),
    Case("test_partition", "none"),
    Case("test_partition", "erases-when-alone", LOST),
    *WITHOUT_VERDICT,
]


def expected_verdict(case):
    if case in WITHOUT_VERDICT:
        return "no verdict"
    return "failed" if case.cause else "passed"


def needs_another_run(case, result):
    """Return whether the case has no verdict, and not for the reason that it should have."""
    is_expected = case in WITHOUT_VERDICT and re.search(case.cause, result.message)
    return result.verdict == "no verdict" and not is_expected


@pytest.fixture(scope="module")
def results(request, docker_engine, tmp_path_factory):
    """The results of the cases that were selected, for example with `-k`."""
    project = tmp_path_factory.mktemp("project")
    shutil.copytree(Path(__file__).with_name("store"), project, dirs_exist_ok=True)
    shutil.copy(gossip.PROJECT / "conftest.py", project)
    (project / "manual.py").rename(project / "test_manual.py")

    selected = [item for item in request.session.items if item.path == request.path]
    undecided = [item.callspec.params["case"] for item in selected]
    results = {}
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(gossip, "PROJECT", project)
        for _ in range(gossip.MAX_RUNS):
            results |= gossip.play(undecided, tmp_path_factory.mktemp("store"))
            undecided = [case for case in undecided if needs_another_run(case, results[case])]
            if not undecided:
                break
    return results


@pytest.mark.parametrize("case", CASES, ids=str)
def test_the_verdict_is_right(case, results):
    """A defective store fails with its real cause, and a correct one meets the fault and passes."""
    result = results[case]
    assert result.verdict == expected_verdict(case), result
    assert re.search(case.cause, result.message, re.DOTALL), result
    assert case.defects in {"none", *result.witness}, result
    assert case.cause or {"damage", "restart", "alone"} & set(result.witness), result
