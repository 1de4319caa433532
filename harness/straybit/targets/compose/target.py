"""Start the application of a compose file as the system that trials test."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

import msgspec

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import Engine, find_engine
from straybit.backends.signals import is_stopping
from straybit.chaos.errors import TargetError
from straybit.engine.experiment.command import CommandRunner
from straybit.quoting import gate
from straybit.target import Answer
from straybit.targets.announce import LOG, announce
from straybit.targets.compose.attach.reconnection import RunTest
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.next_up import PatchedFiles, UpdateChoice
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying import reach
from straybit.targets.compose.copying.guard.guard import OriginalGuard
from straybit.targets.compose.copying.guard.traffic import advising, guarded
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.blanks import without_services
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.disks.copy_disks import CopyDisks
from straybit.targets.compose.evidence.s3_endpoints import (
    find_endpoints,
    no_endpoints,
    remove_bucket,
)
from straybit.targets.compose.session import (
    ProxiedApplication,
    behind_proxies,
    command_as_test,
    read_description,
)
from straybit.targets.compose.store_drivers.driven_store import DrivenStore
from straybit.targets.compose.store_drivers.regressions import describe_regression
from straybit.targets.compose.system.first_try import check_text, try_description
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.nodes import compose_system
from straybit.targets.compose.system.system import ComposeSystem, SystemSetup
from straybit.targets.compose.system.traffic_answers import FailedCommand, describe_failure
from straybit_faults.client import ProxyError

TRAFFIC_TIMEOUT_S = 15.0
"""Time limit for the command that sends the traffic. It is killed a few seconds later."""
REMOVAL_TIMEOUT_S = 15.0
"""How long a store may take to find a leader that removes straybit's data."""

_DURATION = re.compile(r"\b\d[\d.]* ?(ms|s|seconds?)\b")
"""Matches durations, which are ignored in the output even if all baseline runs agree on them."""


class Compose(msgspec.Struct, frozen=True):
    """The application of a compose file, for the fixture `straybit_target`.

    `file` may also be a description that names its compose file, as `straybit init` writes it.
    The tests run on a copy of the application, unless the description says `copy: false`.
    `traffic` replaces the command in `x-straybit`:
    it exercises the application once, and waits for the result.
    It may return a list of `straybit.target.Answer`.
    An exception means that a request was not served.
    `update_to` and `update_from` choose the update that a copy rehearses,
    as `--straybit-update-to` and `--straybit-update-from` do.
    """

    file: str | Path
    traffic: Callable[[], Iterable[Answer] | None] | None = None
    update_to: str = ""
    update_from: str = ""


class PatchedCompose(Compose, frozen=True, kw_only=True):
    """A compose application to test with straybit's suggested fix, applied to each copy."""

    patch: PatchedFiles


@contextmanager
def start_compose(
    target: Compose,
    seed: int,
    *,
    more_groups: Mapping[str, tuple[str, ...]] = {},
    skips_blanks: bool = False,
    copies: CopyStarters | None = None,
    needs_seal: bool = False,
) -> Iterator[ComposeSystem]:
    """Start a compose application behind straybit's proxies, and yield it as the system to test.

    A copy is started, unless the description has `copy: false`. Calls with the same `copies` fill
    their copies from one snapshot of the original's files.

    With `needs_seal`, a description that has `backups` gets a copy that reaches no outside host.
    With `skips_blanks`, a blank in the description only fails the tests whose faults hit its
    service. Raises TargetError and BackendError.
    """
    file = _require_file(target)
    with (
        closing(find_engine()) as engine,
        closing(CopyStarters()) as own_copies,
        ExitStack() as cleanup,
    ):
        application = _read_application(engine, file, target)
        description = read_description(application, Description(), announce)
        description = msgspec.structs.replace(
            description, groups={**description.groups, **more_groups}
        )
        untested = check_text(application.model, description, skips_blanks=skips_blanks)
        described = description = without_services(description, untested)
        is_only_for_disaster = needs_seal and reach.lacks_seal(description)
        if is_only_for_disaster:
            description, function = reach.sealed(application, description, target.traffic)
            target = msgspec.structs.replace(target, traffic=function)
        reach.check_reach(application, description, has_function=target.traffic is not None)
        # Tests in place change the original, so a seed would not last.
        starters = copies if copies and description.copy else own_copies
        is_on_copy = description.copy or is_only_for_disaster
        guard = starters.guard(application) if is_on_copy else None
        cleanup.enter_context(advising(guard))
        with (
            behind_proxies(
                application,
                description,
                guarded(_as_test(target, description, application.folder), guard),
                say=announce,
                show_progress=LOG.info,
                names_replicas=True,
                copies=starters if is_on_copy else None,
            ) as session,
            ExitStack() as variables,
            _open_host(session, seed, untested) as host,
            ExitStack() as removal,
        ):
            removal.callback(_remove_bucket, host, session)
            disks = session.open_disks(host.save_points)
            session.services.list_processes()  # some stores get longer to start
            with _blaming_regressions(host):
                try_description(host, skips_blanks=skips_blanks)
                for store in host.driven:
                    removal.callback(_remove_keys, host, store, session)
                variables.enter_context(session.prepared(description.commands["prepare"]))
                setup = SystemSetup(
                    has_own_function=target.traffic is not None,
                    found_as=os.path.relpath(file) if target.traffic is None else "",
                    disks=disks,
                    guard=guard,
                    is_temporary=session.is_temporary,
                    is_only_for_disaster=is_only_for_disaster,
                )
                system = session.repeat_if_excused(
                    partial(_learn, host, setup, target, application.folder, guard)
                )
            session.services.list_processes()
            session.proxies.check_outside()
            _share_seed(session.services, disks, starters, described)
            if not session.may_keep_data():
                removal.pop_all()  # deleting each object is slow
            try:
                yield system
            finally:
                system.release_disks()


def _read_application(engine: Engine, file: Path, target: Compose) -> Application:
    update = UpdateChoice.parse(target.update_to, target.update_from)
    if isinstance(target, PatchedCompose):
        update = replace(update, patch=target.patch)
    application = Application(engine, [str(file)], update=update)
    if len(application.files) > 1:  # the header has named the first
        announce(f"compose files: {', '.join(map(os.path.relpath, application.files))}")
    return application


@contextmanager
def _blaming_regressions(host: ComposeHost) -> Iterator[None]:
    """If the block fails, blame any store that works in the original but not in the copy."""
    try:
        yield
    except TargetError:
        for store in host.driven:
            if regression := describe_regression(store, host.services):
                raise TargetError(regression) from None
        raise


def _share_seed(
    services: ComposeServices,
    disks: CopyDisks | None,
    starters: CopyStarters,
    description: Description,
) -> None:
    """Share the snapshot of files that filled a working copy with the other pytest processes."""
    if services.copy and disks:
        capacity = disks.measure_capacity()
        starters.share(services.copy, description, private_bytes=capacity)


def _learn(
    host: ComposeHost,
    setup: SystemSetup,
    target: Compose,
    folder: Path,
    guard: OriginalGuard | None,
) -> ComposeSystem:
    """Build the object through which trials test a compose application; do its baseline runs."""
    send = _sender(target, host.services, folder)
    system = compose_system(host, send and guarded(send, guard), setup)
    system.learn()
    return system


def _require_file(target: Compose) -> Path:
    file = Path(target.file)
    if file.is_dir():
        raise TargetError(f"{file} is a folder. Name the compose file or the description in it.")
    if not file.is_file():
        raise TargetError(f"there is no compose file {file} in {Path.cwd()}")
    return file


@contextmanager
def _open_host(
    session: ProxiedApplication, seed: int, untested: Mapping[str, str]
) -> Iterator[ComposeHost]:
    """Yield the backend through which trials control a compose application.

    It has straybit's drivers for the application's stores, which are closed after the block.
    """
    services = session.services
    with ExitStack() as clients:
        endpoints = clients.enter_context(closing(no_endpoints()))
        for endpoint in find_endpoints(services):
            endpoints.add(endpoint)
        stores = []
        for name, settings in services.description.stores.items():
            store = DrivenStore(services, name, settings, is_temporary=session.is_temporary)
            stores.append(clients.enter_context(closing(store)))
        yield ComposeHost(
            services,
            session.proxies.server,
            seed=seed,
            s3_endpoints=endpoints,
            stores=stores,
            untested=untested,
        )


def _remove_bucket(host: ComposeHost, session: ProxiedApplication) -> None:
    if host.s3_endpoints.by_service:
        _revive(host)
    remove_bucket(host.s3_endpoints, announce, session.may_keep_data)


def _remove_keys(host: ComposeHost, store: DrivenStore, session: ProxiedApplication) -> None:
    left = ""

    def is_done() -> bool:
        nonlocal left
        left = store.remove_data()
        return not left or store.is_kept or is_stopping()

    if not store.is_kept:
        _revive(host)
    LIVE.wait_until(is_done, REMOVAL_TIMEOUT_S, every_s=1.0)
    if left and session.may_keep_data():
        announce(left)


def _revive(host: ComposeHost) -> None:
    if host.away():  # the last test has left a service down
        with suppress(BackendError, ProxyError):
            host.services.revive()


def _as_test(target: Compose, description: Description, folder: Path) -> RunTest:
    """Return a function that runs the user's traffic on this machine, and returns any failure.

    It does not compare the traffic's output with that of other runs.
    """
    if (function := target.traffic) is not None:
        return lambda _: describe_failure(_call_function(function))
    if not description.traffic or not isinstance(description.traffic, str):
        return lambda _: ""
    run = command_as_test(_traffic_command(folder, description.traffic))
    return lambda _: run(TRAFFIC_TIMEOUT_S)


def _sender(
    target: Compose, services: ComposeServices, folder: Path
) -> Callable[[], list[Answer]] | None:
    """Return a function that runs the user's traffic once, or None if there is no traffic."""
    if target.traffic is not None:
        return partial(_call_function, target.traffic)
    traffic = services.description.traffic
    if not traffic:
        return None
    if not isinstance(traffic, str):
        return partial(_run_in_containers, services, traffic)
    words = _traffic_command(folder, traffic)
    runner = CommandRunner(words, ignore=[_DURATION], limit_s=TRAFFIC_TIMEOUT_S)
    return partial(_run_command, runner)


def _traffic_command(folder: Path, command: str) -> list[str]:
    return ["sh", "-c", f"cd {shlex.quote(str(folder))} && {command}"]


def _run_in_containers(services: ComposeServices, commands: Mapping[str, str]) -> list[Answer]:
    """Run each service's `traffic` command in its container; return the first failure, if any."""
    for service, command in commands.items():
        try:
            services.shell(service, command, key="traffic")
        except BackendError as error:
            return [FailedCommand(request="the traffic", lost=True, error=str(error), node=service)]
    return []


def _call_function(traffic: Callable[[], Iterable[Answer] | None]) -> list[Answer]:
    try:
        returned = traffic()
        if returned is None:
            return []
        answers = list(returned) if isinstance(returned, Iterable) else [returned]
    except Exception as error:
        reason = gate.mask(f"{type(error).__name__}: {error}")
        return [Answer(request="the traffic", lost=True, error=reason)]
    if not all(isinstance(answer, Answer) for answer in answers):
        raise TargetError(
            "the function for the traffic must return nothing, or a list of straybit.target.Answer"
        )
    return answers


def _run_command(runner: CommandRunner) -> list[Answer]:
    """Run the user's `traffic` command on this machine, and return its failure, if any.

    A failure does not count as the application detecting the fault. The command may know the
    correct values, which the application's own code does not.
    """
    hung = False

    def note_hang() -> None:
        nonlocal hung
        hung = True

    runner.prepare("")
    failure = runner.call(TRAFFIC_TIMEOUT_S, note_hang)
    if failure is None:
        return []
    reason = gate.mask(failure.what)
    if failure.silent:
        return [Answer(request="", wrong=f"the traffic {reason}")]
    return [Answer(request="the traffic", lost=True, hung=hung, error=reason)]
