"""The end of an unedited suite on an application with a cache, and one that may be a queue."""

import pytest
from drafting import run_suite
from small_applications import POLICY, SERVE, python

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

WEB = f"""
import redis
answer = lambda _: [redis.Redis(host).get("a") for host in ("cache", "queue")]
{SERVE}"""
FORGETFUL = "redis-server --protected-mode no --save ''"
EVICTION = "--maxmemory 256mb --maxmemory-policy allkeys-lru"


def test_only_the_store_that_may_be_a_queue_is_red(project):
    """Its cause is told once, in the terminal, in the summary and on the page."""
    redis = {"image": "redis:7-alpine", **POLICY}
    project.write(
        {
            "web": python(WEB, environment={"A": "redis://cache", "B": "redis://queue"}, **POLICY),
            "cache": {**redis, "command": f"{FORGETFUL} {EVICTION}"},
            "queue": {**redis, "command": FORGETFUL},
        }
    )
    project.init()
    cache, queue = project.description.read_text().split("    queue:\n")[:2]
    assert "\n      cache: true\n" in cache
    assert "\n      # cache: true\n" in queue
    report = project.folder / "report"

    output, verdicts = run_suite(project, report, "-k", "killed_node or reboot")

    print(output)
    assert verdicts["test_a_killed_node_comes_back_in_cache"].startswith("passed"), output
    answer = output[output.index("What to change") :]
    assert "missing on cache" not in output
    assert "replica" not in answer
    assert "MD5" not in answer
    assert "add `cache: true` to stores.queue" in answer
    assert "All worked again after the kill of cache (data: lost only in cache, a cache)" in answer
    for text in (answer, *((report / name).read_text() for name in ("summary.md", "report.html"))):
        beginning = text[text.index("What to change") : text.index("Passed, with a caveat")]
        assert beginning.count("Redis comes back with its last snapshot") == 1
    assert "No test of a partition for queue" in (report / "report.html").read_text()

    project.edit("# cache: true", "cache: true")
    output, verdicts = run_suite(project, report, "-k", "in_queue and killed_node or reboot")
    assert [verdict.split()[0] for verdict in verdicts.values()] == ["passed"] * 3, output
