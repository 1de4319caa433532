"""Templates of pages. Each page is one file that needs neither scripts nor a network."""

from __future__ import annotations

import re
from functools import cache

from jinja2 import ChoiceLoader, Environment, PackageLoader, StrictUndefined, Template

from straybit.quoting import gate
from straybit.report.demo_runs import is_reproduced, label_of
from straybit.report.facts import seconds
from straybit.report.markdown import code, code_block, plain, python_block
from straybit_faults.text import printable

_SPACE_BEFORE_UNIT = re.compile(r"(?<=\d) (?=(?:%|s|ms|min|h)\b|%)")
_BETWEEN_ALLOWED_SPACES = re.compile("[^\n\t\u00a0]+")


@cache
def template(name: str, package: str = "straybit.report") -> Template:
    """Return the template of that name. It may extend and include the templates of the report."""
    is_markdown = name.endswith(".md.j2")
    environment = Environment(
        loader=ChoiceLoader([PackageLoader(package), PackageLoader("straybit.report")]),
        autoescape=not is_markdown,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        # In Markdown the filters mask; masking again would damage their escapes.
        finalize=_escape_controls if is_markdown else _finalize,
    )
    environment.filters |= {
        "seconds": _seconds,
        "bound": _bind_units,
        "sanitized": _finalize,
        "slug": str.lower,
        "plain": plain,
        "code": code,
        "code_block": code_block,
        "python_block": python_block,
    }
    environment.globals.update(label_of=label_of, is_reproduced=is_reproduced)
    return environment.get_template(name)


def _finalize(value: object) -> object:
    """Mask secrets, and escape control characters, which could reorder the text around them."""
    if type(value) is not str:  # a subclass is markup, whose parts are already sanitized
        return value
    return _escape_controls(gate.mask(value))


def _escape_controls(value: object) -> object:
    if type(value) is not str or value.isprintable():
        return value
    return _BETWEEN_ALLOWED_SPACES.sub(lambda part: printable(part[0]), value)


def _seconds(value: float | None) -> str:
    return _bind_units(seconds(value))


def _bind_units(text: str) -> str:
    """Put non-breaking spaces between numbers and their units."""
    return _SPACE_BEFORE_UNIT.sub("\u00a0", text)
