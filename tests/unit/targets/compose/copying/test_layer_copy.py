"""The copy of a container's own files, from a folder that stands in for the engine."""

import base64
import io
import json
import tarfile
from types import SimpleNamespace

import pytest
from requests import Response

from straybit.targets.compose.copying.layers import LayerCopy
from straybit_faults.disk.copy_protocol import Change

FOLDER = base64.b64encode(json.dumps({"mode": 1 << 31}).encode())


class FolderLayer(LayerCopy):
    def __init__(self, tmp_path, files, **options):
        self.root = tmp_path / "root"
        self._uploads = []
        for path, text in files.items():
            (self.root / path).parent.mkdir(parents=True, exist_ok=True)
            (self.root / path).write_text(text)
        api = SimpleNamespace(
            diff=lambda id: [
                {"Path": f"/{path.relative_to(self.root)}", "Kind": 1}
                for path in self.root.rglob("*")
            ],
            base_url="",
            api_version="",
            timeout=1,
            head=lambda *_, **__: SimpleNamespace(headers={"X-Docker-Container-Path-Stat": FOLDER}),
            get=self._get,
            put_archive=lambda id, path, pieces: self._uploads.append(b"".join(pieces)),
        )
        engine = SimpleNamespace(ask=lambda call, failure: call(api))
        settings = SimpleNamespace(tmpfs={})
        container = SimpleNamespace(id="1", name="app", mounts=[], host_config=settings)
        super().__init__(engine, container, tmp_path / "layer.tar", max_bytes=10**6, **options)
        self.read_all()

    def _get(self, url, params, **_):
        stream, file = io.BytesIO(), self.root / params["path"].lstrip("/")
        with tarfile.open(fileobj=stream, mode="w") as archive:
            archive.add(file, file.name)
        response = Response()
        response.status_code, response.raw = 200, io.BytesIO(stream.getvalue())
        return response

    def write(self, path, text):
        (self.root / path).write_text(text)

    def given(self):
        """Return the files that a new container gets."""
        self.give_to("2", omitted=(), address_files=(), subnets={})
        with tarfile.open(fileobj=io.BytesIO(self._uploads.pop())) as archive:
            return {one.name: archive.extractfile(one).read() for one in archive if one.isfile()}


@pytest.fixture
def layer(tmp_path):
    """A layer whose log had the length 3 at the moment of the copy."""
    layer = FolderLayer(tmp_path, {"srv/log": "1", "srv/other": "same"})
    layer.write("srv/log", "12")
    assert layer.read_all() == Change("/srv/log")
    assert layer.growing == ["srv/log"]
    layer.write("srv/log", "123")
    assert layer.read_growing("srv/log", True).is_settled
    return layer


def test_a_growing_file_is_cut_at_the_length_of_its_quick_reading(layer):
    """What is appended during the full reading is no change."""
    layer.write("srv/log", "1234")
    assert layer.read_all() is None
    assert layer.given() == {"srv/log": b"123", "srv/other": b"same"}


@pytest.mark.parametrize("text", ["1x34", "12"])
def test_a_growing_file_must_keep_its_old_bytes(layer, text):
    """Neither reading takes it for a log after that."""
    layer.write("srv/log", text)
    assert layer.read_all() == Change("/srv/log")
    assert not layer.growing


def test_a_quick_reading_finds_no_moment_in_a_file_that_was_rewritten(layer):
    """Its length and its bytes may be of different times."""
    layer.write("srv/log", "1x34")
    assert not layer.read_growing("srv/log", True).is_settled


@pytest.mark.parametrize(
    ("path", "must_rest"),
    [("tmp/hsperfdata_root/1", False), ("tmp/uploads/1", True), ("tmp/topics/1", True)],
)
def test_data_in_tmp_must_rest(tmp_path, path, must_rest):
    """The description or a store's marker declares it."""
    store = SimpleNamespace(data_marker=r"meta\.properties")
    files = {path: "1", "tmp/topics/meta.properties": ""}
    layer = FolderLayer(tmp_path, files, kept=("/tmp/uploads",), store=store)
    layer.write(path, "2")
    assert bool(layer.read_all(is_strict=False)) == must_rest
