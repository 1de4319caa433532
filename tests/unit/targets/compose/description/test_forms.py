"""Values in any usual spelling, and refusals that list the valid ones."""

import re
from typing import Literal, get_args, get_origin

import pytest

from straybit.chaos.errors import TargetError
from straybit.stores.catalog import driver_for, known_kinds
from straybit.targets.compose.description.description import Description, description_in
from straybit.targets.compose.description.forms import field_types
from straybit.targets.compose.description.stores import parse_store

BOOLEANS = {"yes": True, "On": True, "TRUE": True, "No": False, "off": False, "false": False}


def settings_of(kind):
    """Yield each setting of a driver, with its choices and whether it takes a boolean."""
    for key, annotation in field_types(driver_for(kind).settings_type).items():
        options = [annotation, *get_args(annotation)]
        literals = [option for option in options if get_origin(option) is Literal]
        yield key, [choice for one in literals for choice in get_args(one)], bool in options


def read(kind, key, value):
    return getattr(parse_store("db", {"kind": kind, key: value}), key)


@pytest.mark.parametrize("kind", known_kinds())
def test_every_choice_works_in_any_case(kind):
    """A number may also be a text, as when it comes from a variable."""
    for key, choices, _ in settings_of(kind):
        for choice in choices:
            spellings = [choice, str(choice), str(choice).upper(), str(choice).title()]
            assert {read(kind, key, spelling) for spelling in spellings} == {choice}


@pytest.mark.parametrize("kind", known_kinds())
def test_every_boolean_may_be_a_word(kind):
    """A word that is also a choice, as `on` is for PostgreSQL, stays that choice."""
    for key, choices, is_boolean in settings_of(kind):
        for word, meaning in BOOLEANS.items() if is_boolean else ():
            expected = word.lower() if word.lower() in choices else meaning
            assert read(kind, key, word) == expected


@pytest.mark.parametrize("kind", known_kinds())
def test_a_refusal_lists_every_choice(kind):
    """It does not repeat the wrong value."""
    for key, choices, _ in settings_of(kind):
        if choices:
            with pytest.raises(TargetError, match=f"stores.db.{key} must be") as caught:
                read(kind, key, "plum")
            listed = re.split(", | or ", str(caught.value).partition("must be ")[2].rstrip("."))
            assert {str(choice) or '""' for choice in choices} <= set(listed)
            assert "plum" not in str(caught.value)


@pytest.mark.parametrize(
    ("kind", "key", "valid"),
    [
        ("nats", "storage", "file, memory or auto"),
        ("kafka", "acks", "all, -1 or 1"),
        ("mongodb", "journal", "default, true or false"),
        ("mongodb", "w", "default, majority or a whole number from 0"),
        ("postgres", "patroni_port", "a whole number from 1 up to 65535"),
        ("redis", "max_megabytes", "a number above 0"),
        ("redis", "password", "a text in quotes"),
    ],
)
def test_a_refusal_is_a_sentence(kind, key, valid):
    """It has the limits of a number."""
    with pytest.raises(TargetError) as caught:
        read(kind, key, -7.5)
    assert str(caught.value) == f"stores.db.{key} must be {valid}."


def test_the_other_keys_of_a_description_take_words_too():
    """A text stays as it is."""
    endpoint = {"https": "Yes", "anonymous": "off", "access_key": "yes", "secret_key": 1234}
    written = {"only_checks": "on", "s3": {"db": endpoint}}
    description = description_in({"services": {"db": {}}, "x-straybit": written}, Description())
    s3 = description.s3["db"]
    assert (description.only_checks, s3.https, s3.anonymous) == (True, True, False)
    assert (s3.access_key, s3.secret_key) == ("yes", "1234")
