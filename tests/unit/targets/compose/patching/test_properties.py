"""Any file keeps its lines and its meaning, and both programs that apply patches take the diff.

The witness is the library's loader, which the patch does not use.
"""

import codecs
import copy
import io
import random
import subprocess
from contextlib import suppress
from pathlib import Path

import pytest
from ruamel.yaml import YAML, YAMLError

from straybit.causes.changes import HostName, InitProcess, NamedVolume, RestartPolicy
from straybit.targets.compose.patching.patch import patch_files

ROOT = Path(__file__).parents[5]
SETTINGS = {
    "command": "line one\n  # no comment\nline three\n",
    "environment": {"EMPTY": None, "TEXT": "a: b # c", "WIDE": "größe 😀 " * 15},
    "ports": ["80:80", {"target": 443}],
    "volumes": ["./a:/a", {"type": "bind", "source": "./b", "target": "/b"}],
    "labels": {},
    "restart": "no",
}
PROGRAMS = {"git": ["git", "apply"], "patch": ["patch", "--fuzz=0", "-p1", "-i"]}


def load(content):
    return YAML(typ="safe", pure=True).load(content)


def draw_file(chance):
    """Return a compose file in some style, and whether all its collections are blocks."""
    services = {}
    for name in chance.sample(["web", "db", "a.b", "7up"], chance.randint(1, 3)):
        keys = ["image", *chance.sample(sorted(SETTINGS), chance.randint(0, 4))]
        chance.shuffle(keys)
        services[name] = {key: copy.deepcopy(SETTINGS.get(key, "shop")) for key in keys}
    top = [("name", "shop"), ("services", services), ("volumes", {"old": None})]
    top = top[: chance.randint(2, 3)]
    chance.shuffle(top)

    yaml = YAML(typ="safe", pure=True)
    yaml.sort_base_mapping_type_on_output = False
    yaml.default_flow_style = chance.choice([False, False, None, True])
    yaml.explicit_start = chance.random() < 0.2
    step = chance.choice([2, 3, 4])
    yaml.indent(mapping=step, sequence=step + 2, offset=chance.choice([0, step]))
    yaml.dump(dict(top), stream := io.StringIO())

    text = stream.getvalue()
    for _ in range(3):
        lines = text.splitlines(keepends=True)
        filler = chance.choice(["\n", " " * chance.randint(0, 8) + "# it's: [noted]\n"])
        lines.insert(chance.randint(0, len(lines)), filler)
        with suppress(YAMLError):  # it may be in the middle of a string
            if load("".join(lines)) == dict(top):
                text = "".join(lines)
    if chance.random() < 0.3:
        text = text.rstrip("\n")
    text = text.replace("\n", chance.choice(["\n", "\r\n"]))
    mark = chance.choice([b"", codecs.BOM_UTF8])
    return mark + text.encode(), yaml.default_flow_style is False


def changes_for(service):
    volume = NamedVolume(service, "/new place", "new-data")
    return [RestartPolicy(service), volume, HostName(service, "0123"), InitProcess(service)]


def check_meaning(old, new, service, written):
    wanted = load(old)
    settings = wanted["services"][service] = dict(wanted["services"][service])
    for change in written:
        if isinstance(change, NamedVolume):
            settings["volumes"] = [*settings.get("volumes", ()), "new-data:/new place"]
            wanted["volumes"] = {**wanted.get("volumes", {}), "new-data": None}
        else:
            settings |= load(change.setting)
    assert load(new) == wanted


def list_lost_lines(old, new):
    """Return the lines that are gone, but for those with a policy."""
    old, new = (content.removeprefix(codecs.BOM_UTF8) for content in (old, new))
    remaining = new.splitlines()
    lost = []
    for line in old.splitlines():
        if b"restart:" in line:
            continue
        if line in remaining:
            del remaining[: remaining.index(line) + 1]
        else:
            lost.append(line)
    return lost


def check_seed(seed):
    chance = random.Random(seed)
    old, has_only_blocks = draw_file(chance)
    service = chance.choice(sorted(load(old)["services"]))
    patch = patch_files({"compose.yaml": old}, changes_for(service))
    assert not patch.refused, old
    new = patch.files["compose.yaml"]
    check_meaning(old, new, service, patch.written)
    assert new.startswith(codecs.BOM_UTF8) == old.startswith(codecs.BOM_UTF8)
    if b"\r\n" in old:
        assert new.count(b"\r\n") == new.count(b"\n")
    assert new.count(b"[noted]") == old.count(b"[noted]")
    if has_only_blocks:
        assert not list_lost_lines(old, new), new


@pytest.mark.parametrize("seed", range(12))
def test_a_drawn_file_gets_all_changes_and_nothing_else(seed):
    """In a file of blocks, only a line with the old policy goes."""
    check_seed(seed)


@pytest.mark.slow
def test_many_drawn_files_get_all_changes_and_nothing_else():
    """The quick test has only a few of them."""
    for seed in range(12, 100):
        check_seed(seed)


@pytest.mark.slow
def test_the_compose_files_of_this_repository_keep_their_meaning():
    """A change is only refused for an anchor, or for the host name of another container."""
    tops = ("examples", "benchmarks", "tests")
    paths = [path for top in tops for path in (ROOT / top).rglob("compose.yaml")]
    assert len(paths) > 20
    for path in paths:
        old = path.read_bytes()
        for service in list(load(old).get("services", ()))[:2]:
            patch = patch_files({"compose.yaml": old}, changes_for(service))
            check_meaning(old, patch.files.get("compose.yaml", old), service, patch.written)
            for _, reason in patch.refused:
                assert "anchor" in reason or "host" in reason, path


@pytest.mark.fetched
@pytest.mark.parametrize("program", PROGRAMS)
@pytest.mark.parametrize("place", ["no repository", "top", "subfolder"])
def test_the_diff_gives_the_same_bytes(tmp_path, program, place):
    """In a subfolder, git would skip the files of a diff in its own format."""
    files = {
        "compose.yaml": codecs.BOM_UTF8 + b"services:\r\n  a:\r\n    image: a\r\n",
        "my süb/prod (1).yaml": b"services:\n  b: {image: b}",
        "mixed.yaml": b"services:\n  c:\r\n    image: c\n    volumes:\r\n      - /c",
    }
    folder = tmp_path / "shop"
    for name, content in files.items():
        (folder / name).parent.mkdir(exist_ok=True)
        (folder / name).write_bytes(content)
    if place != "no repository":
        subprocess.run(["git", "init", "-q", folder if place == "top" else tmp_path], check=True)

    patch = patch_files(files, [RestartPolicy("a"), InitProcess("b"), NamedVolume("c", "/d", "d")])
    (tmp_path / "diff").write_bytes(patch.diff)
    subprocess.run([*PROGRAMS[program], tmp_path / "diff"], cwd=folder, check=True, input=b"")
    assert {name: (folder / name).read_bytes() for name in files} == patch.files
