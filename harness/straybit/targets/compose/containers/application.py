"""A compose application: its files, its model and its containers."""

from __future__ import annotations

import json
import os
from collections import Counter
from collections.abc import Collection, Sequence
from contextlib import suppress
from copy import copy
from pathlib import Path

from typing_extensions import override

from straybit.backends.containers.containers import ONE_OFF, SERVICE, Containers, service_of
from straybit.backends.containers.details import ContainerSummary
from straybit.backends.containers.engine import Engine, EngineError, compose_version
from straybit.backends.containers.guardian import ComposeCall
from straybit.backends.containers.owner import RUN
from straybit.backends.containers.variables import users_environment
from straybit.inputs.advice import file_option
from straybit.targets.announce import announce
from straybit.targets.compose.containers.group import STARTED, ContainerGroup
from straybit.targets.compose.containers.next_up import UpdateChoice
from straybit.targets.compose.description import dollars
from straybit.targets.compose.description.asking import FileReader
from straybit.targets.compose.description.description import FILES_KEY, KEY
from straybit.targets.compose.description.env_files import read_env_files
from straybit.targets.compose.description.files import (
    default_env_files,
    default_override,
    files_read,
    implied_env_files,
    with_referenced,
)
from straybit.targets.compose.description.links import ComposeLink, Model, settings_of
from straybit.targets.compose.description.logins import find_changed_logins
from straybit.targets.compose.description.own_file import split_files
from straybit.targets.compose.description.secret_sources import (
    learn_secrets,
    read_included_env_files,
)
from straybit.targets.compose.description.source import Source
from straybit.targets.compose.description.unusable import why_no_services
from straybit_faults.attach.sockets import TABLES, outgoing, parse_sockets

# Labels of the containers that compose creates.
PROJECT = "com.docker.compose.project"
CONFIG_FILES = f"{PROJECT}.config_files"
WORKING_DIR = f"{PROJECT}.working_dir"
ENV_FILES = f"{PROJECT}.environment_file"

COMPOSE_TIMEOUT_S = 900.0
"""Timeout for a compose command, which may have to download and build images."""


class Application(ContainerGroup):
    """A compose application, running or not. If `files` is empty, compose uses its defaults.

    If containers are running from these files, they are the application, whatever project name,
    profiles and variables they were started with. Secrets in its settings are registered for
    redaction. A copy of it can rehearse the `update`, which by default is the next `docker compose
    up`.

    `files` may name a description such as `straybit.yaml`, which stands for its compose file.
    Raises TargetError if that description is wrong, or if a command has one dollar sign instead of
    two before one of straybit's variables.
    """

    def __init__(
        self, engine: Engine, files: Sequence[str] = (), *, update: UpdateChoice | None = None
    ) -> None:
        compose_version()
        self.engine = engine
        self.update = update or UpdateChoice()
        files, self.description_file = split_files(files)
        self._given_files = [Path(file).resolve() for file in files]
        self._files_read = files_read(files)
        self._main_file = next(iter(self._files_read), None)
        self.files = self._given_files or [path for path in [self._main_file] if path]
        """The compose files, as far as they are known."""
        self._implied_env_files = implied_env_files(self._main_file) if files else []
        self._options = [f"--file={file}" for file in files]
        self._options += [f"--env-file={path}" for path in self._implied_env_files]
        self.adjustments = ""
        """The override file with which straybit has started the application.

        `model` does not show that.
        """
        self._warnings: set[str] = set()
        self._env_files = default_env_files(self._main_file)
        if self._implied_env_files:
            self._env_files.append(self._implied_env_files)

        self.project = self._find_running_project()
        if not self.project:
            self.model = self._read_first_model()
            self.project = str(self.model["name"])
        self.label = f"{PROJECT}={self.project}"
        if not self.adopt_running_files():
            self._add_description(self.folder, self._implied_env_files)

    def on_engine(self, engine: Engine) -> Application:
        """Return a clone of this application object that uses another Docker client."""
        other = copy(self)
        other.engine = engine
        return other

    @override
    def members(self) -> list[ContainerSummary]:
        return self.engine.containers(self.label)

    @override
    def service_in(self, summary: ContainerSummary) -> str:
        """Return a container's compose service; "" for `compose run` and for straybit's own."""
        labels = summary.labels
        if labels.get(ONE_OFF) != "False" or labels.get(RUN) == self.run_label:
            return ""
        return labels[SERVICE]

    def compose(self, *arguments: str, added: str = "") -> ComposeCall:
        """Build a `docker compose` command. `added` is the content of an override file."""
        options = tuple(self._options)
        if not options and (self.adjustments or added):  # an override would replace the defaults
            options = tuple(f"--file={file}" for file in self._files_read)
        return ComposeCall(
            arguments,
            options=options,
            adjustments=self.adjustments,
            added=added,
            budget_s=COMPOSE_TIMEOUT_S,
        )

    def ask_compose(self, *arguments: str) -> str:
        """Run a `docker compose` command that only reads the files, and return its output."""
        return self._reader()(*arguments)

    def _reader(self, *more_options: str) -> FileReader:
        names = ", ".join(map(os.path.relpath, self._files_read))
        what = "the compose file cannot be read" + (f" ({names})" if names else "")
        return FileReader([*self._options, *more_options], self._files_read, what)

    @property
    def files_read(self) -> Sequence[Path]:
        """The files that compose reads, in its order, with any default override."""
        return self._files_read

    def omitted_override(self) -> Path | None:
        """Return the override file that a plain `docker compose up` would add to `files`."""
        override = default_override(self._given_files[0]) if self._given_files else None
        return None if override is None or override.resolve() in self.files else override

    # -- the running application -------------------------------------------------------------------

    def _find_running_project(self) -> str:
        """Return the name of the compose project that runs from the main compose file, or ""."""
        projects = set()
        for summary in self.engine.containers(CONFIG_FILES):
            labels = summary.labels
            is_running = summary.state in STARTED and labels.get(ONE_OFF) == "False"
            if is_running and self._main_file in _existing_files(labels[CONFIG_FILES]):
                projects.add(labels[PROJECT])
        if chosen := os.environ.get("COMPOSE_PROJECT_NAME"):
            projects &= {chosen}
        if len(projects) <= 1:
            return "".join(projects)
        with suppress(EngineError):
            if (default := str(self._read_model()["name"])) in projects:
                return default
        raise EngineError(
            f"Several projects are running from this compose file: {', '.join(sorted(projects))}. "
            "Choose one with COMPOSE_PROJECT_NAME."
        )

    def adopt_running_files(self) -> bool:
        """Add the compose files from which the application's running containers were created.

        Return whether any container is running.
        """
        running = self.summaries(*STARTED)
        if not running:
            return False
        all_labels = [summary.labels for summary in running]
        labels = max(all_labels, key=lambda labels: labels[CONFIG_FILES].count(","))
        config_files = _existing_files(labels[CONFIG_FILES])
        env_files = _existing_files(labels.get(ENV_FILES, "")) or self._implied_env_files
        local_dir = self.folder
        running_dir = Path(labels[WORKING_DIR]).resolve()
        is_same_tree = local_dir.is_relative_to(running_dir) or running_dir.is_relative_to(
            local_dir
        )
        if self._main_file not in config_files and not (config_files and is_same_tree):
            raise EngineError(
                f"Another project named {self.project} is running, from {running_dir}. "
                "Stop it, or set COMPOSE_PROJECT_NAME."
            )
        self._env_files = [*self._env_files, env_files or [running_dir / ".env"]]
        self.files = list(dict.fromkeys(config_files + self._given_files))
        self._files_read = self.files
        self._options = ["--project-directory", labels[WORKING_DIR], "--project-name", self.project]
        self._options += [f"--file={path}" for path in self.files]
        self._options += [f"--env-file={path}" for path in env_files]
        self.model = self._read_running_model(set(map(self.service_in, running)))
        self._learn_secrets_of(running)
        self._add_description(running_dir, env_files)
        return True

    def _learn_secrets_of(self, running: Sequence[ContainerSummary]) -> None:
        """Register the secrets in the environment of running containers, so that reports mask them.

        The compose files may have other values by now.
        """
        variables = []
        for summary in running:
            if details := self.inspect(summary.id):
                service = self.model["services"][self.service_in(summary)]
                actual = details.config.environment
                # Its other variables are the image's, unless the files could not be read.
                names = settings_of(service) if service else actual
                variables.append({name: actual[name] for name in names if name in actual})
        learn_secrets(self.model, self._files_read, self._env_files, variables)

    def _add_description(self, project_dir: Path, env_files: Sequence[Path] = ()) -> None:
        """Check the description in the compose files, and add any from a separate file."""
        if self.model.get(KEY):
            self._refuse_mistakes(self._look_up_variables)
        files = list(self._files_read)
        if self.description_file is not None:
            options = [f"--project-directory={project_dir}", f"--project-name={self.project}"]
            options += [f"--env-file={path}" for path in env_files]
            self.model = self.description_file.add_to(self.model, options)
            files.append(self.description_file.path)
        if self.model.get(KEY):
            self.model = {**self.model, FILES_KEY: list(map(str, files))}
            self._warn_of_changed_logins(files)

    def _warn_of_changed_logins(self, files: Sequence[Path]) -> None:
        for warning in find_changed_logins(self.model, Source(files)):
            if warning not in self._warnings:  # the files are read again once it runs
                self._warnings.add(warning)
                announce(warning)

    @property
    def folder(self) -> Path:
        """The folder of the first compose file that the user has named, or the current one."""
        return self._given_files[0].parent if self._given_files else Path.cwd()

    # -- the model ---------------------------------------------------------------------------------

    def _read_first_model(self) -> Model:
        try:
            return self._read_model()
        except EngineError as error:
            # For `${KEY:?}`, compose would only ask for a value.
            missing = error.reason.split()

            def guess_variables(names: Collection[str]) -> dollars.Variables:
                return dollars.Variables(with_values=set(names).difference(missing))

            with suppress(EngineError):
                self._refuse_mistakes(guess_variables)
            raise

    def _refuse_mistakes(self, look_up: dollars.LookUp) -> None:
        source = dollars.read_source(self._reader())
        dollars.refuse_mistakes(source, self._files_read, look_up)

    def _look_up_variables(self, names: Collection[str]) -> dollars.Variables:
        """Ask compose for the values that it would substitute for the given `$VARIABLES`.

        The compose files are passed explicitly, since compose looks for its default ones only if
        none is named.
        """
        defaults = [] if self._options else [f"--file={file}" for file in self._files_read]
        return dollars.look_up_variables(self._reader(*defaults), names)

    def _read_running_model(self, running: Collection[str]) -> Model:
        """Read the compose configuration, and add each running service that it lacks."""
        try:
            model = self._read_model()
        except EngineError:
            # A variable may have been set only for `docker compose up`.
            raw = json.loads(self.ask_compose("config", "--no-interpolate", "--format", "json"))
            model = {"name": self.project, "services": {}, KEY: raw.get(KEY)}
        services = dict(model["services"])
        missing = [service for service in running if service not in services]
        in_profiles: Model = {}
        if missing:
            with suppress(EngineError):
                in_profiles = self.model_with_profiles()["services"]
        services |= {service: in_profiles.get(service, {}) for service in missing}
        return {**model, "services": services}

    def model_with_profiles(self) -> Model:
        """Return the compose configuration with the services of all profiles that can be read."""
        with suppress(EngineError):  # two profiles may exclude each other, or one may lack a file
            return self._read_model("--profile=*")
        models = []
        for profile in ["", *self.ask_compose("config", "--profiles").split()]:
            with suppress(EngineError):
                models.append(self._read_model(f"--profile={profile}"))
        return _merge(models) if models else self._read_model("--profile=*")

    def read_variables(self) -> dict[str, str]:
        """Return the variables from `.env` and the environment that compose files can use."""
        return {**dict(read_env_files(self._env_files[-1])), **users_environment()}

    def read_included_variables(self) -> dict[str, str]:
        """Return the environment variables that only the compose files under `include` can use."""
        return dict(read_included_env_files(with_referenced(self._files_read)))

    def _read_model(self, *options: str) -> Model:
        model: Model = json.loads(self.ask_compose(*options, "config", "--format", "json"))
        if not model.get("services"):
            raise EngineError(self._explain_no_services(model))
        learn_secrets(model, self._files_read, self._env_files)
        return model

    def _explain_no_services(self, model: Model) -> str:
        with suppress(EngineError):
            if profiles := self.ask_compose("config", "--profiles").split():
                return (
                    f"Every service of the compose file needs a profile: {', '.join(profiles)}. "
                    "Choose one with COMPOSE_PROFILES."
                )
        return why_no_services(model, self._files_read) or (
            f"The compose file has no services. Choose another one with {file_option()}."
        )

    # -- a look at the connections, without attaching ----------------------------------------------

    def containers(self) -> Containers:
        """Return all containers of the project, as they are now."""
        containers = Containers(self.engine, self.label)
        containers.find()
        return containers

    def connections(self) -> Counter[ComposeLink]:
        """Count the TCP connections that each service has open, or has closed in the last minute.

        Connections to straybit's proxies are ignored. A server outside the application is
        identified by its address.
        """
        owners = {address: summary for summary in self.members() for address in summary.addresses}
        services = set(map(self.service_in, self.summaries("running")))
        containers = self.containers()
        counts: Counter[ComposeLink] = Counter()
        for name in containers:
            caller = service_of(name)
            if caller not in services:
                continue
            tables = ""
            with suppress(EngineError):  # the container has exited
                tables = containers.execute(name, ["cat", *map(str, TABLES)], check=False)
            for sock in outgoing(parse_sockets(tables)):
                labels = owners[sock.peer].labels if sock.peer in owners else {}
                callee = labels.get(SERVICE, sock.peer)
                if callee != caller and labels.get(RUN) != self.run_label:
                    counts[ComposeLink(caller, callee, sock.peer_port)] += 1
        return counts


def _merge(models: Sequence[Model]) -> Model:
    """Merge the configurations that the same compose files give with different profiles."""
    merged = dict(models[0])
    for kind in ("services", "networks", "volumes", "configs", "secrets"):
        merged[kind] = {name: one for model in models for name, one in model.get(kind, {}).items()}
    return merged


def _existing_files(paths: str) -> list[Path]:
    """Parse a comma-separated list of paths, and return the files that still exist."""
    return [Path(name).resolve() for name in paths.split(",") if os.path.isfile(name)]  # noqa: PTH113 - it ignores files that this user may not see
