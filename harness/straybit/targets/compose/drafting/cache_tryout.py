"""Find out whether a store is only a cache: empty it in a copy, and see what comes back."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from contextlib import closing, suppress
from dataclasses import replace

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.stores.capabilities import CacheQuery, CacheSign
from straybit.stores.own_data.contents import EXPIRING, Item
from straybit.stores.own_data.reading import Reading
from straybit.targets.compose.callers.pages import PageClient
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.callers import Page
from straybit.targets.compose.drafting.seen import SeenApplication, TriedStore
from straybit.targets.compose.session import Say
from straybit.targets.compose.store_drivers.driven_store import DrivenStore

REFILL_S = 5.0
"""How long the application may take to write its keys again."""
VISIT_INTERVAL_S = 1.0
REFILLED = "it has no volume, nobody takes jobs from it, and your application has filled it again"

_Keys = Mapping[bytes, Item]
_ID = re.compile(rb"[\da-f]{8}-[\da-f-]{27}|[^\W_]*\d[^\W_]*")


def with_caches(seen: SeenApplication, services: ComposeServices, say: Say) -> SeenApplication:
    """Find the stores that are only caches: empty each in the copy, and see if it is refilled.

    Return the findings of `init` with those stores marked. Call this last, since it deletes their
    data.
    """
    assert services.copy is not None, "only the store of a copy may be emptied"
    stores = list(seen.stores)
    for index, tried in enumerate(stores):
        if not _is_candidate(tried, seen, services):
            continue
        name = tried.settings.nodes[0]
        with (
            suppress(OSError, BackendError),
            closing(DrivenStore(services, name, tried.settings)) as store,
        ):
            if _try_emptying(store, seen, services, say):
                say(f"{name} is drafted with `cache: true`: {REFILLED}.")
                stores[index] = replace(tried, cache_sign=CacheSign(REFILLED, is_certain=True))
    return replace(seen, stores=stores)


def _is_candidate(tried: TriedStore, seen: SeenApplication, services: ComposeServices) -> bool:
    """Return whether to test if a store is only a cache: it has one node and no lasting volume.

    A store that the user has described is never tested for that.
    """
    names = [name for node in tried.settings.nodes for name in services.replicas_of(node)]
    if tried.error or tried.is_cache or seen.description.stores or len(names) != 1:
        return False
    mounts = services.details[names[0]].mounts
    named = (mount for mount in mounts if not ANONYMOUS_NAME.fullmatch(mount.name))
    return all(services.application.is_in_memory(one) or not one.is_writable for one in named)


def _try_emptying(
    store: DrivenStore, seen: SeenApplication, services: ComposeServices, say: Say
) -> bool:
    if not store.has_capability(CacheQuery):
        return False
    if store.errors_of(lambda driver: CacheQuery.of(driver).require_no_jobs()):
        return False
    datasets = store.survey().datasets
    in_original = _keys_in(map(store.read_in_original, datasets))
    _visit_pages(seen, services)
    if not (before := _keys_in(store.data.read_all())):
        return False

    say(f"Emptying the copy of {store.name}, to see whether it is a cache.")
    if store.errors_of(lambda driver: CacheQuery.of(driver).remove_users_data()):
        return False

    def is_back() -> bool:
        _visit_pages(seen, services)
        return is_refilled(before, _keys_in(store.data.read_all()), in_original=in_original)

    return bool(LIVE.wait_until(is_back, REFILL_S, every_s=VISIT_INTERVAL_S))


def _visit_pages(seen: SeenApplication, services: ComposeServices) -> None:
    client = PageClient(services)
    for name, caller in seen.callers.items():
        for page in caller.pages:
            with suppress(OSError):
                client.get(name, Page.parse(page))


def _keys_in(readings: Iterable[Reading]) -> _Keys:
    copies = (copy for reading in readings for copy in reading.copies)
    return {key: item for copy in copies for key, item in copy.items.items()}


def is_refilled(before: _Keys, after: _Keys, *, in_original: _Keys) -> bool:
    """Return whether the application has refilled an emptied key-value store, as it would a cache.

    Some old keys must be back, and so must one of each kind of key that does not expire. Keys are
    of one kind if they differ only in numbers and ids. A key without expiry that is back must have
    its old value, which a counter has not.
    """
    are_back = before.keys() & after.keys()
    if not are_back or any(before[key] not in (EXPIRING, after[key]) for key in are_back):
        return False
    lasting = (key for key, item in {**in_original, **before}.items() if item != EXPIRING)
    return {_ID.sub(b"*", key) for key in lasting} <= {_ID.sub(b"*", key) for key in are_back}
