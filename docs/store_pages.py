"""The generated blocks of the pages in docs/stores. `python docs/tables.py` fills them in.

A page is named after its store's folder, and so are its blocks, such as `redis-settings`.
They come from the store's `facts.toml`, and from its driver's settings.
"""

import re
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path

import msgspec
from msgspec import inspect

from straybit.stores.catalog import driver_for
from straybit.stores.facts import FailoverMode, KnownStore, Weakness
from straybit.stores.settings import StoreSettings

ROOT = Path(__file__).parents[1]
STORES = {
    file.parent.name: msgspec.toml.decode(file.read_text(), type=KnownStore)
    for file in sorted(ROOT.glob("harness/straybit/stores/*/facts.toml"))
}
"""The built-in stores by folder. The catalog would also have those of other packages."""
FAILOVER_NAMES = {
    "mongodb": ("with three members or arbiters, of which two can become the primary",),
    "mysql": ("with three nodes of Galera",),
    "postgres": ("under Patroni", "under `repmgrd`"),
    "redis": ("with Sentinel", "as a cluster with replicas"),
}
"""Words for each of a store's `failovers`, if the number of nodes does not say enough."""
PLACE = re.compile(r"\$\{(?P<source>argument|file):(?:(?P<file>[^:]+):)?(?P<name>[^:]+)\}")
OFFLINE = """
If straybit [works in place](../reference/copy.md#working-in-place) \
on containers that you have started, set {variables}, or the store may call an outside host.
"""


def table(head: Iterable[str], rows: Iterable[Iterable[str]]) -> str:
    """Return a Markdown table."""
    titles = list(head)
    lines = (titles, ["---"] * len(titles), *rows)
    return "".join(f"| {' | '.join(line)} |\n" for line in lines)


def code(values: Iterable[object], separator: str = ", ") -> str:
    """Return values as a description spells them, each of them once."""
    words = (str(value).lower() if isinstance(value, bool) else value for value in values)
    return separator.join(f"`{word}`" for word in dict.fromkeys(words))


# -- logins and settings ---------------------------------------------------------------------------


def describe_place(place: str) -> str:
    """Return words for a variable, an argument, a setting in a file, or a fixed value."""
    if place == "ACCOUNT":
        return "each account in its configuration file"
    reference = PLACE.fullmatch(place)
    if reference is None:
        return f"`{place}`"
    if reference["source"] == "argument":
        return f"the argument `{reference['name']}`"
    file = "its configuration file" if reference["file"] == "CONFIG" else f"`{reference['file']}`"
    return f"`{reference['name']}` in {file}"


def find_places(store: KnownStore) -> Iterator[tuple[str, str]]:
    """Yield each setting that `init` looks for, once with each place."""
    for login in store.logins:
        for setting, places in login.items():
            alternatives = [places] if isinstance(places, str) else places
            yield from ((setting, place) for place in alternatives)
    for keys in store.s3_keys or ():
        if not keys.anonymous:
            yield "access_key", keys.access_key
            yield "secret_key", keys.secret_key
    for failover in store.failovers:
        for setting, places in failover.ports.items():
            yield from ((setting, place) for place in places)


def logins(folder: str) -> str:
    """Return the places in which `init` looks for a login, and the variables that it sets."""
    store = STORES[folder]
    by_setting: dict[str, dict[str, None]] = {}
    for setting, place in find_places(store):
        by_setting.setdefault(setting, {})[describe_place(place)] = None
    rows = ((f"`{setting}`", ", ".join(places)) for setting, places in by_setting.items())
    text = table(("setting", "where `init` looks"), rows)
    if variables := code(f"{name}={value}" for name, value in store.offline.items()):
        text += OFFLINE.format(variables=variables)
    return text


def describe_type(type_: inspect.Type) -> str:
    """Return the values that a setting takes."""
    match type_:
        case inspect.UnionType(types=types):
            return ", ".join(filter(None, map(describe_type, types)))
        case inspect.LiteralType(values=values):
            return code(values)
        case inspect.BoolType():
            return code([True, False])
        case inspect.IntType():
            return "a number"
        case inspect.StrType():
            return "text"
        case inspect.NoneType():
            return ""
    raise TypeError(f"describe_type has no words for {type_}. Add a case for it.")


def settings(folder: str) -> str:
    """Return the settings that a driver adds to those of every kind."""
    store = STORES[folder]
    settings_type = driver_for(store.kind).settings_type
    rows = [
        ("`kind`", code([store.kind, *store.other_kinds]), ""),
        ("`port`", "a number", code([settings_type.default_port])),
    ]
    for field in msgspec.structs.fields(settings_type):
        if field.name not in StoreSettings.__struct_fields__:
            default = "" if field.default in ("", None) else code([field.default])
            rows.append((f"`{field.name}`", describe_type(inspect.type_info(field.type)), default))
    return table(("setting", "values", "default"), rows)


# -- drafted tests ---------------------------------------------------------------------------------


def name_failovers(folder: str) -> Iterator[tuple[str, FailoverMode]]:
    """Yield each way in which a store fails over, after the words for it."""
    store = STORES[folder]
    by_count = [f"with {mode.min_voters} {store.roles[0].name}" for mode in store.failovers]
    return zip(FAILOVER_NAMES.get(folder, by_count), store.failovers, strict=True)


def tests(folder: str) -> str:
    """Return the budget for a recovery, the failovers, and the files that get bit rot."""
    budget_s = STORES[folder].recovery_budget_s
    lines = [f"The drafted budget for a recovery is {budget_s} s."]
    for name, mode in name_failovers(folder):
        longer = f", and then allows {mode.recovery_budget_s} s"
        ending = longer if mode.recovery_budget_s > budget_s else ""
        lines.append(f"`init` expects a failover {name}{ending}.")
    paths = [files.path for role in STORES[folder].roles for files in role.files]
    if paths and all(paths):
        lines.append(f"Bit rot is tested in {code(paths)}.")
    return "".join(f"{line}\n" for line in lines)


# -- remedies --------------------------------------------------------------------------------------


def describe_condition(weakness: Weakness) -> str:
    """Return the settings with which a weakness applies. Of a pattern, it has only the name."""
    phrases = []
    for name, pattern in weakness.when.items():
        if not pattern:
            phrases.append(f"`{name}` is empty")
        elif re.fullmatch(r"[\w|]+", pattern):
            phrases.append(f"`{name}` is {code(pattern.split('|'), ' or ')}")
        else:
            phrases.append(f"depends on `{name}`")
    return ", and ".join(phrases)


def sentence(text: str) -> str:
    """Return a part of a message as a sentence."""
    return text if text.startswith("straybit") else text[:1].upper() + text[1:]


def describe_weakness(weakness: Weakness, risks: Iterable[str]) -> tuple[str, ...]:
    """Return the cells of a weakness."""
    faults = "a failover" if weakness.needs_failover else code(weakness.faults)
    cause = sentence(" ".join([weakness.cause, weakness.in_cluster]).strip())
    if weakness.manual:
        cause += f" [Documented]({weakness.manual})."
    harm = f"{' or '.join(risks)} after {faults}"
    return harm, describe_condition(weakness), cause, sentence(weakness.remedy)


def remedies(folder: str) -> str:
    """Return the causes and remedies that a failure can name."""
    store = STORES[folder]
    by_cause: dict[str, list[Weakness]] = {}
    for weakness in store.weaknesses:
        by_cause.setdefault(weakness.cause, []).append(weakness)
    rows = [
        describe_weakness(same[0], [weakness.risk.value for weakness in same])
        for same in by_cause.values()
    ]

    others = {f"your data {flaw}": remedy for flaw, remedy in store.dataset_remedies.items()}
    if store.backup:
        others["a backup is not of one moment"] = store.backup.mixed_moments
        others["a backup is too old"] = store.backup.too_old
    if store.full_copy:
        others["the log is too long to test a full copy"] = f"{store.full_copy.advice}."
    items = "".join(f"- If {case}: {remedy}\n" for case, remedy in others.items() if remedy)
    causes = table(("harm", "setting", "cause", "remedy"), rows)
    return f"{causes}\n{items}" if items else causes


def blocks() -> dict[str, Callable[[], str]]:
    """Return the function that makes each block, by the block's name."""
    found = {}
    for folder, store in STORES.items():
        has_block = {
            logins: any(find_places(store)),
            settings: store.kind,
            tests: True,
            remedies: store.weaknesses,
        }
        for make in filter(has_block.get, has_block):
            found[f"{folder}-{make.__name__}"] = partial(make, folder)
    return found
