"""`follow` and `disrupt` inside the TLS of real databases. It takes minutes; name it to run it.

STRAYBIT_MYSQL is the prefix of MySQL 8 or newer, such as a conda environment
with mysql-server and mysql-client.
"""

from pathlib import Path

import pymysql
import pytest
from tls_shop import assert_every_hop_is_judged, lost_reply_verdicts, project

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

DATABASES = {
    "mysql": ("mysql.yaml", {"PYMYSQL": Path(pymysql.__file__).parent}),
    "postgres-prefer": ("postgres.yaml", {"SSLMODE": "prefer"}),
    "postgres-require": ("postgres.yaml", {"SSLMODE": "require"}),
}


@pytest.fixture(scope="module", params=DATABASES)
def start(docker_engine, request):
    file, variables = DATABASES[request.param]
    with project(file, **variables) as start:
        yield start


def test_follow_judges_every_hop(start, straybit, tmp_path):
    """No setting of the application or of straybit is needed."""
    start(MODE="doubling")
    assert_every_hop_is_judged(straybit, tmp_path)


def test_disrupt_finds_the_duplicate(start, straybit, tmp_path):
    """The INSERT is repeated after its reply was lost."""
    start(MODE="doubling")
    assert "duplicated" in lost_reply_verdicts(straybit, tmp_path)


def test_the_corrected_twin_survives(start, straybit, tmp_path):
    """It looks for the row before each try."""
    start(MODE="correct")
    assert lost_reply_verdicts(straybit, tmp_path) == {"survived"}
