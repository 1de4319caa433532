import pytest
from straybit.workload.object_client import require_success

from straybit import Kill


class NotesClient:
    def __init__(self, s3):
        self._s3 = s3
        require_success(s3.create_bucket("notes"))

    def write(self, key, value):
        require_success(self._s3.put("notes", key, value))

    def read(self, keys):
        values = {}
        for key in keys:
            reply = self._s3.get("notes", key)
            if reply.status != 404:
                require_success(reply)
                values[key] = reply.body
        return values


@pytest.fixture
def straybit_clients():
    return lambda cluster: {"lb-1": NotesClient(cluster.s3("lb-1"))}


def test_notes_survive_a_kill(cluster):
    with cluster.trial(Kill("storage-1")) as trial:
        trial.watch(1)
    assert trial.history.data[-1].audit["lb-1"].is_complete
