"""The facts about stores. The `facts.toml` in a store's folder is one `KnownStore`.

Commands are Jinja templates. Besides a store's own variables, they can use these:
`program`, `service`, `config_file`, `client`, `count` for the number of nodes with the role,
and `keepers` for those with data.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from straybit.causes.changes import StoreCommand, StoreFlag
from straybit.causes.records import Remedy
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.history.isolation import Guarantee
from straybit.quoting.phrases import join_phrases

RECOVERY_BUDGET_S = 30


class DataFiles(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One kind of file, for a test of bit rot. `name` tells that from the tests of other kinds.

    `path` is an argument of `BitRot`. `check` is set if the node always logs such damage.
    """

    name: str = ""
    path: str = ""
    check: str = ""


class StoreRole(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One kind of node, with its commands for x-straybit, and `notes` on them for the user.

    A node has the first role whose `process` matches the start of a command line, without the
    program's folder, and whose `reply` is in the output of `login`. Named groups become variables.
    If the pattern `not_in_config` is in one of its configuration files, it has a later role.

    A role that keeps data has `files`. With `needs_flush`, even a stop may not write them.
    A role without data may still have a vote in elections.
    """

    name: str
    process: str
    login: str = ""
    reply: str = ""
    not_in_config: str = ""
    healthy: str = ""
    state: str = ""
    traffic: str = ""
    notes: dict[str, str] = {}
    files: tuple[DataFiles, ...] = ()
    needs_flush: bool = False
    has_vote: bool = False

    @property
    def commands(self) -> dict[str, str]:
        """Its templates, by their keys in x-straybit."""
        return {"healthy": self.healthy, "state": self.state, "traffic": self.traffic}


class FailoverMode(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A way in which a store replaces its leader by itself.

    It applies if `process` is in a command line of some node, and if at least `min_voters` nodes
    keep data or have a vote. Without `has_leader`, all nodes must be equal.
    If it needs a coordinator, `lease_s` is how long a leader lasts without that.
    `ports` has further settings for the driver, each with the places in which to look for it.
    """

    process: str = ""
    min_voters: int = 3
    has_leader: bool = True
    recovery_budget_s: int = RECOVERY_BUDGET_S
    lease_s: int = 0
    ports: dict[str, tuple[str, ...]] = {}


class FlagFacts(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The `arguments` of a server's command that prevent a weakness.

    If adding them would lose data, as `otherwise` says, the running server gets `run_first`.
    That has taken effect when `query` returns all of `until`.
    A patch only adds them to a command that begins with one of the `programs`, or with a flag.
    """

    arguments: str
    """Separated by spaces. Masking only spares a text that stands like this in our own files."""
    programs: tuple[str, ...]
    run_first: str = ""
    query: str = ""
    until: tuple[str, ...] = ()
    otherwise: str = ""

    def describe(self) -> str:
        """Return the sentences of the remedy."""
        flag = self.arguments
        if not self.run_first:
            return f"start each server with `{flag}`."
        values = join_phrases([f"`{value}`" for value in self.until])
        return (
            f"run `{self.run_first}` on each running server, and wait until `{self.query}` has "
            f"{values}. Only then start each with `{flag}`, which otherwise {self.otherwise}."
        )


class Weakness(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A `cause` of a `risk` after one of these `faults`. It may bring the risks `also`.

    It applies if `process` is in a command line of some node, and with `needs_failover`,
    only if another node has become the leader.
    `when` has a pattern for the whole value of some settings, of a node or of the description.
    Unless the survey shows that they all match on one node, the cause is at most possible.
    `in_cluster` is a further sentence of the cause, unless the store is a single server.
    With `is_in_memory`, even a clean stop loses all data, so every change needs the remedy first.
    With `needs_steps`, merely changing the setting loses data, so `init` names the remedy, too.
    `manual` is the page that documents the harm. A test in containers must confirm each `remedy`.
    If the remedy is a `flag` of the server, give that. It needs no sentence then.
    """

    faults: tuple[str, ...]
    risk: Risk
    cause: str
    in_cluster: str = ""
    also: tuple[Risk, ...] = ()
    process: str = ""
    needs_failover: bool = False
    is_in_memory: bool = False
    needs_steps: bool = False
    when: dict[str, str] = {}
    manual: str = ""
    written_remedy: str = msgspec.field(default="", name="remedy")
    flag: FlagFacts | None = None

    @property
    def subject(self) -> str:
        """What tells it from the store's other weaknesses, whatever their wording."""
        settings = ", ".join(f"{name}={pattern}" for name, pattern in self.when.items())
        return settings or f"{self.risk} after {', '.join(self.faults)}"

    @property
    def remedy(self) -> str:
        """The sentences of its remedy, or an empty string if none is known."""
        return self.written_remedy or (self.flag.describe() if self.flag else "")

    def remedy_for(self, services: Sequence[str]) -> Remedy | None:
        """Return the remedy for the servers in these services, if one is known."""
        if (flag := self.flag) is None:
            return Remedy(self.remedy) if self.remedy else None
        arguments = tuple(flag.arguments.split())
        changes = tuple(StoreFlag(service, arguments, flag.programs) for service in services)
        steps = (StoreCommand(one, flag.run_first, flag.query, flag.until) for one in services)
        return Remedy(self.remedy, changes, tuple(steps) if flag.run_first else ())


class FullCopyFacts(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How a node catches up without the log. The store's driver must be a `LogDriver`.

    These are patterns for a node's output:
    `receipt` says that it has installed a full copy.
    `refusal` says that it cannot catch up. Set it only if the store does not repair that by itself.
    `dropped` has the `position` up to which it has dropped its log, if the driver cannot ask.
    `greeting` comes with each start, at the level of the others, and may have the log's `size`.
    `window` has that `size` if the driver has a `window_end`. It overrides the `default_window`.
    `postponed` comes each time that the node keeps its log, although that window has moved on.

    `init` drafts a test for at least `min_nodes`, whose logs have at most the `quick_size`.
    `advice` says how to make them shorter. `ReplicationLog` describes the other members.
    """

    receipt: str
    advice: str
    refusal: str = ""
    dropped: str = ""
    greeting: str = ""
    window: str = ""
    default_window: int = 0
    postponed: str = ""
    quick_size: int = 0
    min_nodes: int = 2
    clients: int = 1
    max_in_flight: int = 0


class BackupFacts(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """How a store is usually backed up. Each member may be empty.

    `backup`, `restore` and `restore_files` are commands for those keys of `backups`.
    They use the folder /backups, and the login in variables such as STRAYBIT_PASSWORD.
    `<port>` is the node's port, and a `BackupPlanner` fills in any other `<NAME>`.
    `needs` is a command that only succeeds if the image has their programs.

    These are remedies:
    `mixed_moments` is for a backup that is not of one moment.
    `too_old` is for a backup that lacks the newest writes from before it began.

    `not_compared` is what a restore may lack without straybit's notice.
    """

    backup: str = ""
    restore: str = ""
    restore_files: str = ""
    needs: str = ""
    restores_each_node: bool = False
    """Whether `restore_files` runs in all nodes, and not only in the leader."""
    ignores_tls: bool = False
    """Whether the commands also work in a store with TLS."""
    mixed_moments: str = ""
    too_old: str = ""
    not_compared: str = "its accounts and settings"


class IsolationFacts(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """What the `manual` promises at each of the `levels`, the weakest first.

    The first entry applies whose settings in `when` all have these values.
    """

    manual: str
    levels: dict[str, Guarantee]
    when: dict[str, str] = {}


class S3Keys(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The places of a login for S3. With `anonymous`, requests are not signed."""

    access_key: str = ""
    secret_key: str = ""
    anonymous: bool = False


class KnownStore(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A store. `group` names its nodes, and `writes` tells the user what its commands send.

    A store with a `kind` has a driver, which serves the roles that have `files`.
    A description may also ask for it by one of the `other_kinds`.
    `libraries` has the minimum versions that it needs beyond those that straybit is installed with.
    The driver tries each of the `logins`. A setting may list alternatives, and is left out if no
    node has any of them. Without its password or token, the whole login is left out.
    In these and in `s3_keys`, `CONFIG` stands for each path that `config` finds in a command line.
    A login with `ACCOUNT` is tried for each name that the pattern `accounts` finds in those files.
    The readers of an application's data use the same logins and keys.
    They need no reference for a description, and so also try each password that
    the pattern `literal_passwords` captures in the command, the variables or those files.
    The driver's port is the variable `port`, or else in the first of the `port_variables`.
    If the pattern `listeners` finds a list of `NAME://HOST:PORT` in those files, each is tried.
    `variables` are patterns for the command line, whose named groups replace the `defaults`.
    `client` becomes the first of the `clients` with which the command `login` succeeds.
    `send` defines a shell function of that name, for the `run_first` of a flag. It runs in the
    server's container, and can read the container's arguments from its input, one on each line.
    `s3_keys` is set if the store speaks S3. The first entry whose variables exist is tried.
    `message_check` is the one of the `checks` that logs a wrong checksum in a routine message.
    Set `is_linearizable` only if the store documents that for its driver's defaults.
    With `may_be_cache`, the advice after a loss names the setting `cache`.
    Set `replicates_one_log` only if all replicas of some data apply the same writes in one order.
    Raise `recovery_budget_s` if the default timers of the store need more.
    With `can_coordinate`, other stores may elect their leaders in it.
    `data_marker` is a pattern for a path that each of its data folders has, relative to that.
    `databases` has the places that may name the application's database, which the draft prefers.
    `dataset_remedies` has one for each flaw that a user's dataset can have, such as `is unlogged`.
    `in_config` has the default of each setting that the survey must read in the configuration file.
    `folder_setting` is the option or variable that chooses this folder.
    With `saves_in_working_folder`, that is the default, and may be empty until the server stops.
    With `names_data_after_host`, a server with another host name does not find its data.

    The remaining facts are about its public images.
    Before a container starts, `mention` finds the store in its image's name or in its command.
    `first_start` finds a temporary server, or another step of an entry point, in a command line.
    The variables `offline` keep it from calling its makers.
    `client_logs` is the folder in which its client logs the commands.
    If it plans by the free space, its private disks get up to `disk_room_gb`.
    """

    name: str
    group: str
    roles: tuple[StoreRole, ...]
    writes: str = ""
    kind: str = ""
    other_kinds: tuple[str, ...] = ()
    libraries: dict[str, str] = {}
    logins: tuple[dict[str, str | tuple[str, ...]], ...] = ()
    config: str = ""
    accounts: str = ""
    literal_passwords: str = ""
    listeners: str = ""
    port_variables: tuple[str, ...] = ()
    variables: tuple[str, ...] = ()
    defaults: dict[str, str] = {}
    clients: tuple[str, ...] = ("",)
    login: str = ""
    send: str = ""
    s3_keys: tuple[S3Keys, ...] | None = None
    checks: dict[str, str] = {}
    message_check: str = ""
    is_linearizable: bool = False
    replicates_one_log: bool = False
    may_be_cache: bool = False
    recovery_budget_s: int = RECOVERY_BUDGET_S
    can_coordinate: bool = False
    data_marker: str = ""
    folder_setting: str = ""
    saves_in_working_folder: bool = False
    names_data_after_host: bool = False
    databases: tuple[str, ...] = ()
    dataset_remedies: dict[str, str] = {}
    in_config: dict[str, str] = {}
    failovers: tuple[FailoverMode, ...] = ()
    weaknesses: tuple[Weakness, ...] = ()
    full_copy: FullCopyFacts | None = None
    backup: BackupFacts | None = None
    isolation: tuple[IsolationFacts, ...] = ()
    mention: str = ""
    first_start: str = ""
    offline: dict[str, str] = {}
    client_logs: str = ""
    disk_room_gb: int = 0
