"""Does `make mutants` find what tests overlook, and only that?"""

import os
import subprocess
import sys
from pathlib import Path

import msgspec
import mutants
import pytest
from defects import defects_in
from mutants import EQUIVALENT, STRAYBIT, draw, equivalent

SOURCE = '''
"""A module."""
from __future__ import annotations

LIMIT = 3
WAIT_S = 0.5


def judge(seen: list[int], host: str = "") -> bool:
    """Whether all is well."""
    if not seen:
        raise ValueError(f"nothing on {host or 'any'} of {1 + 1}")
    seen.sort()
    return any(n >= LIMIT and n in (4, 5) for n in seen if n)
'''


@pytest.fixture(scope="module")
def defects():
    """Every defect that can be planted in straybit."""
    return STRAYBIT.defects()


def planted(source):
    return {(defect.before, defect.after) for defect in defects_in("m.py", source.encode())}


def test_each_defect_changes_one_thing_that_decides():
    """Comparisons, conditions, limits and calls are changed,
    but not strings, annotations or waiting times.
    """
    found = planted(SOURCE)
    judged = "return any(n >= LIMIT and n in (4, 5) for n in seen if n)"
    for before, after in [
        ("LIMIT = 3", "LIMIT = 4"),
        ("if not seen:", "if  seen:"),
        ("if not seen:", "if False:"),
        ("""raise ValueError(f"nothing on {host or 'any'} of {1 + 1}")""", "pass"),
        ("seen.sort()", "pass"),
        (judged, judged.replace("any(", "all(")),
        (judged, judged.replace(">=", ">")),
        (judged, judged.replace(" and ", " or ")),
        (judged, judged.replace(" in (", " not in (")),
        (judged, judged.replace("if n)", "if True)")),
        (judged, "return True"),
    ]:
        assert (before, after) in found
    assert not any(
        word in before
        for before, _ in found
        for word in ("WAIT_S", "A module", "import", "def judge")
    )


def test_every_defect_in_our_own_modules_compiles(defects):
    """Every test would notice one that does not, which would inflate the score."""
    for defect in draw(defects, 1, 300):
        compile(defect.source, defect.path, "exec")
    assert draw(defects, 1, 5) == draw(defects, 1, 5) != draw(defects, 2, 5)
    assert STRAYBIT.known in map(str, defects)
    assert [test for test in STRAYBIT.tests if not (STRAYBIT.root / test).exists()] == []


def test_every_checker_is_among_the_modules():
    """That includes those in folders, which judge the data."""
    checkers = STRAYBIT.root.glob("harness/straybit/chaos/checkers/**/[a-z]*.py")
    paths = {path.relative_to(STRAYBIT.root).as_posix() for path in checkers}
    assert "harness/straybit/chaos/checkers/keys/harm.py" in paths
    assert paths <= set(STRAYBIT.modules())


def test_a_pattern_that_matches_nothing_is_an_error():
    """A module that has moved would otherwise drop out unnoticed."""
    moved = msgspec.structs.replace(STRAYBIT, decides=(*STRAYBIT.decides, "harness/gone.py"))
    with pytest.raises(ValueError, match="no module matches harness/gone.py"):
        moved.modules()
    with pytest.raises(ValueError, match="matches harness/gone.py"):
        STRAYBIT.defects("harness/gone.py")


def test_a_defect_is_listed_as_it_is_printed():
    """A printed line, pasted into the list below a reason, is left out the next time."""
    (first, *_) = defects_in("m.py", SOURCE.encode())
    assert equivalent(f"Nobody reads it.\n- {first} (line 5, 3 tests)\n- something else\n") == {
        str(first)
    }


def test_every_listed_defect_can_still_be_planted(defects):
    """An entry whose line has changed must be removed or rewritten."""
    listed = equivalent(EQUIVALENT.read_text())
    assert listed
    assert listed - {str(defect) for defect in defects} == set()


SCRIPT = """
import sys
from pathlib import Path

from noticed import Project, Runner

root = Path(sys.argv[1])
project = Project(root=root, decides=("harness/toy.py",), tests=("test_toy.py",), known="")
tell = lambda defect, noticed, tests: print("noticed" if noticed else "survived", tests, defect.after)
runner = Runner(project, project.defects(), tell, lanes=1, kept=root / "map")
runner.run()
assert runner.is_sound
"""


def test_what_no_test_notices_is_found(tmp_path):
    """It finds defects at a boundary that no test checks, and on lines that no test reaches."""
    (tmp_path / "harness").mkdir()
    (tmp_path / "harness" / "toy.py").write_text(
        "LIMIT = 3\n\n\ndef high(n: int) -> bool:\n    return n > LIMIT\n\n\n"
        "def low(n: int) -> bool:\n    return n < 3\n\n\n"
        "def limit(n: int):\n    def above(value: int) -> bool:\n        return value > n\n\n"
        "    return above\n\n\n"
        "above = limit(LIMIT)\n"
    )
    (tmp_path / "test_toy.py").write_text(
        "from toy import above, high\n\n\ndef test_high():\n    assert high(4)\n"
        "    assert above(4)\n"
    )
    (tmp_path / "conftest.py").write_text(
        "import gc\n\n\ndef pytest_collection_finish():\n    gc.freeze()\n"
    )
    path = os.pathsep.join([str(Path(mutants.__file__).parent), str(tmp_path / "harness")])
    told = subprocess.run(
        [sys.executable, "-c", SCRIPT, str(tmp_path)],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": path},
        stdout=subprocess.PIPE,
        text=True,
        check=True,
    )
    assert sorted(told.stdout.split("\n")) == [
        "",
        "",
        "noticed 1 LIMIT = 4",
        "noticed 1 return False",
        "noticed 1 return False",
        "survived 0 return False",
        "survived 0 return True",
        "survived 0 return n < 4",
        "survived 0 return n <= 3",
        "survived 1 return True",
        "survived 1 return True",
        "survived 1 return n >= LIMIT",
        "survived 1 return value >= n",
    ]


def test_a_run_in_which_tests_fail_anyway_is_not_sound(tmp_path):
    """This test passes only once, so it would seem to notice every defect."""
    (tmp_path / "harness").mkdir()
    (tmp_path / "harness" / "toy.py").write_text("def low(n: int) -> bool:\n    return n < 3\n")
    (tmp_path / "test_toy.py").write_text(
        "import os, toy\n\n\ndef test_low():\n    toy.low(1)\n    os.mkdir('once')\n"
    )
    path = os.pathsep.join([str(Path(mutants.__file__).parent), str(tmp_path / "harness")])
    script = SCRIPT.replace("assert runner", "assert not runner")
    subprocess.run(
        [sys.executable, "-c", script, str(tmp_path)],
        cwd=tmp_path,
        env={**os.environ, "PYTHONPATH": path},
        check=True,
    )
