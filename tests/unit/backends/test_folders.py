"""Each temporary folder is registered for removal before it is created."""

import shutil

import pytest

from straybit.backends.folders import DATA_VARIABLE, cluster_folder, data_folder


class Killed(BaseException):
    """Simulates SIGKILL of the harness between two steps."""


def test_a_kill_leaves_no_folder(tmp_path, monkeypatch):
    """A kill right before the folder is created leaves nothing;
    after that, the folder is already registered.
    """
    monkeypatch.setenv(DATA_VARIABLE, str(tmp_path))
    monkeypatch.setattr("tempfile.gettempdir", lambda: str(tmp_path))

    def kill(_):
        raise Killed

    for make in (
        lambda tidy: cluster_folder(None, tidy),
        lambda tidy: data_folder(tmp_path, tidy, keep=False),
    ):
        with pytest.raises(Killed):
            make(kill)
        assert list(tmp_path.iterdir()) == []
        known = []
        made = make(known.append)
        assert known == [made] == list(tmp_path.iterdir())
        shutil.rmtree(made)
