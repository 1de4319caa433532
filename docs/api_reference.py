"""The reference in api.md, as Markdown, from signatures and docstrings. tables.py inserts it."""

import inspect
from collections.abc import Callable, Iterator
from pkgutil import resolve_name
from textwrap import dedent

SECTIONS = {
    "The fixture `cluster`": "Cluster Partition",
    "Trials": "Trial Step Storm StormTrial TrialFailed CommandError InvalidTrial",
    "Faults on links": "BitFlip FaultyBalancer Isolate Split OneWayCut PacketLoss Toxic Flip",
    "Faults of hosts": "Kill Pause Restart BitRot PowerLoss EmptyDisk FullDisk SlowDisk WrongClock",
    "Maintenance": "RollingRestart DownAndUp Reboot OrderlyReboot Update Disaster Join Retire",
    "Targets": "Compose target.Target target.Host target.System target.Answer",
    "Scenarios and campaigns": "scenario Run stepped",
    "Testing wires and targets": "testing.check_wire testing.read_messages testing.check_target",
}
"""The names in each section, relative to the package `straybit`."""
MEMBERS = {
    "Cluster": ("",),
    "Partition": ("",),
    "Trial": ("expect_", "join", "outrun_log", "retire", "watch", "wait_delivered"),
    "StormTrial": (),
    "target.Target": ("",),
    "target.Host": ("run", "link", "port", "s3", "group"),
    "target.System": (
        *("steady", "drive", "state", "notices", "alarms"),
        *("reread", "aftershock", "prepare", "lost", "close"),
    ),
    "Run": (
        *("balancers", "create_buckets", "put", "get", "together"),
        *("trial", "record", "expect", "phase", "wait_until"),
    ),
}
"""Classes whose members are listed instead of their constructors, and how those members begin."""
CREATED_BY_STRAYBIT = {"Trial"}
"""Classes that get only their summary, since the rest of the docstring is on the constructor."""


def parameters(function: Callable[..., object]) -> str:
    """The parameters of a function in parentheses, without `self` and annotations."""
    shown = []
    for parameter in inspect.signature(function).parameters.values():
        if parameter.name == "self":
            continue
        default = parameter.default
        if default is not parameter.empty and "<" in repr(default):  # not a literal
            default = ...
        shown.append(parameter.replace(annotation=parameter.empty, default=default))
    return str(inspect.Signature(shown)).replace("=Ellipsis", "=...")


def description(thing: object) -> Iterator[str]:
    """Yield the paragraphs of a docstring. An indented one is code."""
    for paragraph in (inspect.getdoc(thing) or "").split("\n\n"):
        if paragraph.startswith("    "):
            yield f"<!-- not run: a fragment from a docstring -->\n```\n{dedent(paragraph)}\n```"
        else:
            yield paragraph


def members(cls: type, prefixes: tuple[str, ...]) -> Iterator[str]:
    """Yield the paragraphs on the public methods and properties of a class."""
    for name, member in inspect.getmembers(cls):
        if name.startswith("_") or not name.startswith(prefixes):
            continue
        if inspect.isfunction(member):
            yield f"**`{cls.__name__}.{name}{parameters(member)}`**"
            yield from description(member)
        elif isinstance(member, property):
            yield f"**`{cls.__name__}.{name}`**"
            yield from description(member)


def entry(name: str) -> Iterator[str]:
    """Yield the paragraphs on one class or function."""
    thing = resolve_name(f"straybit.{name}")
    yield f"### `straybit.{name}`"
    is_error = inspect.isclass(thing) and issubclass(thing, BaseException)
    if name not in MEMBERS and not is_error:
        yield f"**`{thing.__name__}{parameters(thing)}`**"
    paragraphs = list(description(thing))
    yield from paragraphs[:1] if name in CREATED_BY_STRAYBIT else paragraphs
    if name in MEMBERS:
        yield from members(thing, MEMBERS[name])


def reference() -> str:
    """All sections."""
    paragraphs = []
    for title, names in SECTIONS.items():
        paragraphs.append(f"## {title}")
        for name in names.split():
            paragraphs.extend(entry(name))
    return "\n" + "\n\n".join(paragraphs) + "\n\n"
