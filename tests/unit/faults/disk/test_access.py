"""Whose permissions decide whether a container may write to a mount."""

from straybit_faults.disk.access import Credentials, credentials_in


def test_only_the_containers_own_processes_count(tmp_path):
    """The engine's init, a zombie and the commands of `docker exec` run as root, and do not."""
    processes = [
        (1, 0, "docker-init", "S", 0),
        (7, 1, "postgres", "S", 999),
        (8, 7, "archiver", "R", 998),
        (9, 1, "sh", "Z", 0),
        (20, 0, "sh", "S", 0),
        (21, 20, "psql", "S", 0),
    ]
    for pid, parent, name, state, user in processes:
        ids = f"{user}\t" * 4
        (tmp_path / str(pid)).mkdir()
        (tmp_path / str(pid) / "status").write_text(
            f"Name:\t{name}\nState:\t{state} (x)\nPPid:\t{parent}\n"
            f"Uid:\t{ids}\nGid:\t{ids}\nGroups:\t101 \n"
        )
    expected = {Credentials(999, 999, (101,)), Credentials(998, 998, (101,))}
    assert credentials_in(tmp_path) == expected
