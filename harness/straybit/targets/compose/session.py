"""Put proxies into an application for one run of straybit, and leave it as it was."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import (
    AbstractContextManager,
    ExitStack,
    closing,
    contextmanager,
    nullcontext,
    suppress,
)
from dataclasses import dataclass
from functools import partial
from typing import TypeVar

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import Guardian, Removal
from straybit.backends.containers.reach import open_route
from straybit.backends.containers.route import PortRoute
from straybit.backends.signals import is_stopping
from straybit.chaos.errors import TargetError
from straybit.engine.experiment.command import CommandRunner
from straybit.quoting import gate
from straybit.targets.compose.attach.attachment import Attachment
from straybit.targets.compose.attach.hub import HubContainer
from straybit.targets.compose.attach.reconnection import SERVICES_UNDO, Reconnection, RunTest
from straybit.targets.compose.attach.tls import TlsEnding, TlsMode
from straybit.targets.compose.containers import ownership
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.group import STARTED, ContainerGroup
from straybit.targets.compose.containers.image import proxy_image
from straybit.targets.compose.containers.proxies import ApplicationProxies
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.copying import preparation
from straybit.targets.compose.copying.addresses import leading_to
from straybit.targets.compose.copying.attempts import IN_PLACE
from straybit.targets.compose.copying.starters import CopyStarters
from straybit.targets.compose.description.description import (
    KEY,
    Description,
    describe_ignored,
    description_in,
)
from straybit.targets.compose.description.mounts import explain_missing_mounts
from straybit.targets.compose.description.unusable import misspelling_of
from straybit.targets.compose.disks.copy_disks import CopyDisks, CopyVolumes, SavePoints
from straybit.targets.compose.errors import CannotAttachError, FailingTestError
from straybit.targets.compose.fallback.proxying import recreate_behind_proxies
from straybit.targets.compose.launch import Launcher

Say = Callable[[str], None]
T = TypeVar("T")

EVERY_HOST = ("0.0.0.0/0", "::/0")
"""The outside addresses that a sealed copy may call during faults: all of them.

That is safe, since it only reaches straybit's gateway container and the hosts of `may_call`.
"""


@dataclass(frozen=True)
class ProxiedApplication:
    """A running application with straybit's proxies on its links.

    `excuses_failure` returns whether a failed baseline run should be repeated, because a connection
    that straybit has closed may be the cause. `tls` controls the decryption of TLS, and is None if
    the containers had to be recreated with proxies. `open_disks` gives access to a copy's disks, or
    returns None for the original; call it only once. `is_temporary` is true if straybit has created
    all of the application's containers and volumes, and removes them.
    """

    services: ComposeServices
    proxies: ApplicationProxies
    open_disks: Callable[[SavePoints], CopyDisks | None]
    is_temporary: bool
    excuses_failure: Callable[[], bool] = lambda: False
    tls: TlsEnding | None = None
    await_stranded_jobs: Callable[[], None] = lambda: None
    renew_pools: Callable[[], bool] = lambda: False

    def may_keep_data(self) -> bool:
        """Return whether data that tests write to the stores can remain after straybit exits."""
        services = self.services
        if services.copy is not None:
            return False
        return not self.is_temporary or bool(services.description.may_damage)

    def repeat_if_excused(self, record_baseline: Callable[[], T]) -> T:
        """Do the baseline runs, and repeat them as long as straybit itself may have disturbed them.

        It may have if a run fails after it has closed a connection, or if it must start or stop
        decrypting a link's TLS. Return the result of `record_baseline`.
        """
        while True:
            try:
                baseline = record_baseline()
            except FailingTestError:
                if not (self.excuses_failure() or (self.tls and self.tls.excuses_failure())):
                    raise
            else:
                if self.tls is None or not self.tls.adjust():
                    return baseline

    @contextmanager
    def prepared(self, commands: Mapping[str, str]) -> Iterator[None]:
        """Run the description's `prepare` commands, and pass their output on during the block.

        If they fail, and connections that straybit has closed may be the cause, restart the
        services that had those, and run them once more. Raises TargetError and BackendError.
        """
        with ExitStack() as variables:
            try:
                variables.enter_context(preparation.prepared(self.services, commands))
            except TargetError:
                if not self.renew_pools():
                    raise
                variables.enter_context(preparation.prepared(self.services, commands))
            yield

    def links_inside_tls(self) -> frozenset[str]:
        """Return the links whose TLS straybit's proxies terminate, so that they see plain text."""
        return frozenset() if self.tls is None else self.tls.links()


def read_description(application: ContainerGroup, overrides: Description, say: Say) -> Description:
    """Return an application's description, and warn of any that is in the wrong place.

    Raises TargetError.
    """
    if isinstance(application, Application):
        for warning in describe_ignored(application.files):
            say(warning)
        if application.description_file is not None:
            for warning in describe_ignored([application.description_file.path]):
                say(warning)
        if wrong := misspelling_of(KEY, application.model):
            say(f"`{wrong}` in the compose file is not read. Write {KEY} instead.")
        if override := application.omitted_override():
            say(
                f"{override.name} is left out. To include it, start the application yourself, "
                "with `docker compose up --wait`."
            )
    return description_in(application.model, overrides)


def command_as_test(
    command: Sequence[str], environment: Callable[[], dict[str, str]] = dict
) -> RunTest:
    """Return a function that runs the user's test command once, and returns its failure or "".

    Only the exit code counts. `environment` returns more variables for each run.
    """

    def run(limit_s: float) -> str:
        runner = CommandRunner(command, environment=environment(), is_test=True, limit_s=limit_s)
        failure = runner.call(limit_s, lambda: None)
        return "" if failure is None else gate.quote(failure.what)

    return run


@contextmanager
def behind_proxies(
    application: ContainerGroup,
    description: Description,
    run_test: RunTest,
    *,
    say: Say,
    show_progress: Say,
    tls: TlsMode = TlsMode.NAMED,
    names_replicas: bool = False,
    is_draft: bool = False,
    copies: CopyStarters | None = None,
    may_recreate: bool = True,
    keeps_connections: bool = False,
) -> Iterator[ProxiedApplication]:
    """Route all of an application's links through straybit's proxies during the block.

    Everything is restored afterwards. A compose application is started if none of its services is
    running. With `copies`, a sealed copy is started instead, and the original is only read.

    `say` prints what the user must know, such as restarts. With `names_replicas`, each container of
    a service has links of its own. If attaching fails, `may_recreate` allows recreating the user's
    containers with proxies instead. `is_draft` means that the description is still being drafted,
    and does not name the stores yet. With `keeps_connections`, those that are open already stay
    open, and bypass the proxies.

    Raises BackendError, ProxyError and TargetError, which includes FailingTestError.
    """
    image = proxy_image(application.engine, show_progress)
    launcher = Launcher(
        description=description,
        image=image,
        is_draft=is_draft,
        say=say,
        show_progress=show_progress,
    )
    if copies is None:
        launching = launcher.in_place(application)
    else:
        assert isinstance(application, Application), "only a compose file can be copied"
        launching = launcher.on_copy(application, copies)
    with launching as launched:
        running = launched.application
        _check_namespaces(running, say)

        is_sealed = copies is not None
        show_progress(f"Attaching proxies to the {'copy' if is_sealed else 'running containers'}.")
        with nullcontext(PortRoute()) if is_sealed else _route_to(application, image, say) as route:
            setup = _Setup(
                running,
                description,
                image,
                launched.guardian,
                route,
                launched.was_running,
                say,
                tls,
                names_replicas,
                launched.created,
                launched.copy_volumes,
                launched.hub,
                keeps_connections,
            )
            with setup.attach_or_fall_back(run_test, may_recreate=may_recreate) as session:
                yield session
                with suppress(EngineError):  # then the services get their time
                    if isinstance(running, Application) and not session.may_keep_data():
                        ownership.skip_shutdown(running, launched.guardian, launched.created)


@contextmanager
def _route_to(application: ContainerGroup, image: str, say: Say) -> Iterator[PortRoute]:
    """Make the application's published ports reachable from this process during the block.

    If Docker runs on another machine, also warn of bind-mounted files that it lacks.
    """

    def warn_of_mounts() -> None:
        if warning := explain_missing_mounts(application.model, image):
            say(warning)

    with closing(open_route(application.engine, image)) as route:
        if not route.is_direct:
            say("The engine is on another machine. Forwarding the published ports to localhost.")
            warn_of_mounts()
        try:
            yield route
        except FailingTestError:
            if route.failure:
                raise EngineError(f"{route.failure}. Try again.") from None
            if route.is_direct:  # the containers of a pod share a loopback, but no files
                warn_of_mounts()
            raise


@dataclass(frozen=True)
class _Setup:
    """The settings for putting straybit's proxies into an application.

    They are attached to its running containers, or else the containers are recreated with them.
    """

    application: ContainerGroup
    description: Description
    image: str
    guardian: Guardian
    route: PortRoute
    was_running: bool
    say: Say
    tls: TlsMode
    names_replicas: bool
    created: ownership.CreatedVolumes
    copy_volumes: CopyVolumes | None
    hub: HubContainer | None
    keeps_connections: bool

    def _open_disks(self, services: ComposeServices, save_points: SavePoints) -> CopyDisks | None:
        if self.copy_volumes is None:
            return None
        return CopyDisks(
            services,
            self.image,
            guardian=self.guardian,
            volumes=self.copy_volumes,
            save_points=save_points,
        )

    def attach_or_fall_back(
        self, run_test: RunTest, *, may_recreate: bool
    ) -> AbstractContextManager[ProxiedApplication]:
        # Undone from last to first. A proxy that was being created may appear after a removal.
        removal = Removal(self.application.run_label)
        self.guardian.set_undo("late proxies", [removal])
        self.guardian.set_undo(SERVICES_UNDO, [])
        self.guardian.set_undo("proxies", [removal])

        is_sealed = self.copy_volumes is not None
        may_damage = EVERY_HOST if is_sealed else self.description.may_damage
        attachment = Attachment(
            self.application,
            self.image,
            may_damage,
            names_replicas=self.names_replicas,
            hub=self.hub,
        )
        try:
            with clean_up_on_error(attachment.close):
                attachment.start()
        except CannotAttachError as error:
            if is_sealed:
                raise EngineError(f"Cannot attach to the copy: {error}. {IN_PLACE}") from None
            if not isinstance(self.application, Application):
                raise EngineError(f"Cannot attach: {error}. See `straybit doctor`.") from None
            if not may_recreate:
                raise EngineError(
                    f"Cannot attach: {error}. The fallback creates your containers again, which "
                    "loses their files outside volumes. `copy: false` in x-straybit allows that."
                ) from None
            self.guardian.do(removal)
            return self._fall_back(self.application, str(error))
        return self._attached(attachment, run_test)

    @contextmanager
    def _attached(self, attachment: Attachment, run_test: RunTest) -> Iterator[ProxiedApplication]:
        with (
            closing(attachment),
            closing(
                ComposeServices(
                    self.application,
                    self.description,
                    attachment,
                    self.say,
                    self.route,
                    covers_replicas=self.names_replicas,
                )
            ) as services,
            leading_to(services.copy, services) if services.copy else nullcontext(),
        ):
            # Without the route, every later run would fail, and a fault would get the blame.
            self.route.on_failure = attachment.sidecars.hub.fail
            if self.route.failure:
                raise EngineError(f"{self.route.failure}. Try again.")
            reconnection = Reconnection(
                services,
                attachment,
                self.guardian,
                run_test,
                was_running=self.was_running,
                keeps_connections=self.keeps_connections,
            )
            tls = TlsEnding(services, attachment, reconnection, mode=self.tls, say=self.say)
            tls.begin()
            attachment.add_guessed_links()
            with _naming_exits(services, self.say):
                yield ProxiedApplication(
                    services,
                    attachment,
                    partial(self._open_disks, services),
                    self.created.are_temporary,
                    reconnection.excuses_failure,
                    tls,
                    await_stranded_jobs=lambda: reconnection.await_stranded_jobs(self.say),
                    renew_pools=reconnection.renew_pools,
                )
            if self.route.failure or is_stopping():
                return  # the test cannot run; the guardian restores the services without it
            try:
                reconnection.end()
            except FailingTestError as error:
                self.say(f"The test fails now that the proxies are gone: {error.failure}.")

    @contextmanager
    def _fall_back(self, application: Application, reason: str) -> Iterator[ProxiedApplication]:
        self.say(
            f"Cannot attach: {reason}. Falling back to creating the services again, "
            "with proxies only on the links that the compose file shows."
        )
        if self.description.tls and self.tls.ends_tls:
            self.say("These proxies cannot end TLS, so `tls` has no effect.")
        proxies = recreate_behind_proxies(
            application,
            self.description,
            self.image,
            self.guardian,
            route=self.route,
            say=self.say,
            was_running=self.was_running,
        )
        with (
            closing(
                ComposeServices(
                    application,
                    self.description,
                    proxies,
                    self.say,
                    self.route,
                    is_attached=False,
                    covers_replicas=self.names_replicas,
                )
            ) as services,
            _naming_exits(services, self.say),
        ):
            yield ProxiedApplication(services, proxies, lambda _: None, self.created.are_temporary)


@contextmanager
def _naming_exits(services: ComposeServices, say: Say) -> Iterator[None]:
    """If the block fails, report each service that has exited with an error.

    The block's error may be about a service that only depends on the one that has exited.
    """
    try:
        yield
    except (TargetError, BackendError):
        with suppress(BackendError):
            for name in services.names:
                exit = services.ended(name)
                if exit and exit.status and not services.is_down_on_purpose(name):
                    explanation = services.application.explain_failure(name, services.id_of(name))
                    for line in explanation.splitlines():
                        say(line)
        raise


def _check_namespaces(application: ContainerGroup, say: Say) -> None:
    """Tell the user which services share a network namespace.

    Raises EngineError if the namespace belongs to a container outside the application.
    """
    summaries = application.summaries(*STARTED)
    for summary in summaries:
        mode = summary.host_config.network_mode
        if not mode.startswith("container:"):
            continue
        name = application.service_in(summary)
        owner_id = mode.removeprefix("container:")
        details = application.inspect(owner_id)
        owners = [other for other in summaries if details and other.id == details.id]
        if not owners:
            raise EngineError(
                f"{name} uses the network of a container outside the application. "
                "Make that container part of the application."
            )
        owner = application.service_in(owners[0])
        say(
            f"{name} shares the network of {owner}. Its traffic counts as that of {owner}, "
            "and calls between the two are not seen."
        )
