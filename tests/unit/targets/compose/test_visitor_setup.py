"""The ports and the files that the visitor gets."""

import codecs

import pytest

from straybit.backends.containers.details import parse_details
from straybit.chaos.errors import TargetError
from straybit.targets.compose.copying import visitor_setup
from straybit.targets.compose.copying.visitor_setup import list_files, list_forwards


def test_a_published_port_wins_over_the_same_number_in_another_container():
    """A port that the engine has chosen is that of the running original."""
    services = {
        "api": {"ports": [{"target": 8080}, {"target": 53, "protocol": "udp"}]},
        "web": {"ports": [{"target": 80, "published": "8080"}]},
    }
    running = parse_details({"NetworkSettings": {"Ports": {"8080/tcp": [{"HostPort": "40001"}]}}})
    forwards = list_forwards({"services": services}, {"api": running})
    assert {one.port: (one.service, one.service_port) for one in forwards} == {
        40001: ("api", 8080),
        8080: ("web", 80),
        80: ("web", 80),
    }


def files_in(folder, *commands):
    return {file.path: file.content for file in list_files(folder, commands)}


def test_scripts_run_however_they_were_saved(tmp_path):
    """Other files stay as they are. Of a folder, the visitor only gets what a command names."""
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / "log-in").write_bytes(codecs.BOM_UTF8 + b"#!/bin/sh\r\ntrue\r\n")
    (tmp_path / "bin" / "other").touch()
    (tmp_path / "check.py").write_bytes(b"print(1)\r\n")
    (tmp_path / "photo.png").write_bytes(b"\x89PNG\r\n")
    assert files_in(tmp_path, "./bin/log-in /etc/passwd ../secret " + "a" * 300) == {
        "bin/log-in": b"#!/bin/sh\ntrue\n",
        "check.py": b"#!/usr/bin/env python3\nprint(1)\n",
        "photo.png": b"\x89PNG\r\n",
    }


def test_a_large_file_is_only_an_error_if_a_command_needs_it(tmp_path, monkeypatch):
    """It does not keep smaller ones out."""
    monkeypatch.setattr(visitor_setup, "MAX_BYTES", 10)
    (tmp_path / "dump.sql").write_bytes(bytes(11))
    (tmp_path / "note.txt").write_bytes(bytes(10))
    assert list(files_in(tmp_path, "true")) == ["note.txt"]
    with pytest.raises(TargetError, match=r"cannot have dump\.sql: its files may have 10 bytes"):
        files_in(tmp_path, "curl -T dump.sql localhost")
