"""The file of a visit, as a person edits it."""

from pathlib import Path

import pytest
from notebook import NOTES

from straybit.chaos.errors import TargetError
from straybit.targets.compose.description.visit_file import dump_visit, load_visit, parse_visit
from straybit_faults.visit.records import Expect, Request, Take, Upload, Visit
from straybit_faults.visit.templates import fill, literal

FILE = Path("visit.yaml")
ODD_TEXTS = [
    "007",
    "no",
    "null",
    "1e3",
    "",
    " a ",
    "a: b #c",
    "x\r\ny\n",
    "$$ ${A} {{b}} {{{",
    "é\0",
]


@pytest.mark.parametrize("text", ODD_TEXTS)
def test_a_visit_comes_back_as_it_was_written(text):
    """That holds for texts which YAML would take for something else, in every kind of body."""
    template = literal(text)
    upload = Upload(filename="{{NAME}}.png", base64="AAEC", content=template)
    visit = Visit(
        address="http://localhost:8000",
        invent={"key": "hex 8"},
        write=(
            Request(send="POST /{{ID}}", form={"a": template, "b": (template, "2")}),
            Request(send="POST /", json={"a": [template, 1, -2.5, 1e30, True, None, {}, []]}),
            Request(send="POST /", multipart={"a": template, "file": upload}),
            Request(send="PUT /", body=template, take={"a": Take(pattern="(x{2})", match=-1)}),
        ),
        read=(Request(send="GET /", expect=Expect(status=200, shows=(template,))),),
    )
    assert parse_visit(dump_visit(visit), FILE).visit == visit
    assert fill(template + "{{ID}}", {"ID": "!"}) == text + "!"


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_file_from_windows_is_read(tmp_path, encoding):
    """It has a byte-order mark, and CRLF."""
    (tmp_path / "visit.yaml").write_text(NOTES, encoding, newline="\r\n")
    assert load_visit(tmp_path / "visit.yaml").visit == parse_visit(NOTES, FILE).visit


@pytest.mark.parametrize(
    ("old", "new", "line", "words"),
    [
        ("format: 1", "format: 2", 1, "Upgrade straybit"),
        ("8000", "8000/app", None, "without a path"),
        ("expect: {status", "expects: {status", 9, "`expects` is not a key"),
        ("status: 302", "status: moved", 9, "expected `int"),
        ("POST /notes", "/notes", 11, "a method and a path"),
        ("/notes/{{note}}", "/notes/{{nose}}", 16, "{{nose}} has no value"),
        ("/notes/{{note}}", "/notes/{{note|rot13}}", 16, "no encoding `rot13`"),
        ('"{{ID}}"', "{{ID}}", 12, "needs quotes"),
        ('"{{ID}}"', "hello", 10, "sends {{ID}}"),
        ("{json: id}", "{pattern: abc}", 14, "with a group"),
        ("{json: id}", "{json: id, cookie: id}", 13, "name one of"),
        ("user: ann", "user: ann, user: bob", 8, "twice"),
        ("    take:\n      csrf", "\ttake:\n      csrf", 5, "not valid YAML"),
    ],
)
def test_a_mistake_is_named_with_its_line(old, new, line, words):
    """The message says what to change."""
    with pytest.raises(TargetError) as error:
        parse_visit(NOTES.replace(old, new), FILE)
    assert (f"line {line} of visit.yaml" if line else "visit.yaml") in str(error.value)
    assert words in str(error.value)


def test_the_example_of_the_manual_is_a_visit():
    """It has every section."""
    page = (Path(__file__).parents[4] / "docs/reference/description.md").read_text()
    example = page[page.index("format: 1\n") :].partition("```")[0]
    assert parse_visit(example, FILE).visit.pages[0].expect.shows == ("My first note",)


def test_a_variable_without_a_value_is_named():
    """An empty password would only show as a login that fails."""
    with pytest.raises(TargetError, match=r"NOTEBOOK_PASSWORD\} in line 7 of visit.yaml has no"):
        parse_visit(NOTES, FILE).choose_variables({"NOTEBOOK_PASSWORD": ""})
