"""One patch with the changes of a fix, for `git apply` and for `patch -p1`."""

from __future__ import annotations

import codecs
import difflib
import io
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import NamedTuple

import msgspec

from straybit.causes.changes import Change, HostName, NamedVolume, list_additions
from straybit.quoting.patterns import MASK
from straybit.targets.compose.patching.document import Document
from straybit.targets.compose.patching.settings import write_change
from straybit.targets.compose.patching.stack import Stack
from straybit.targets.compose.patching.tree import PatchError


class Refusal(NamedTuple):
    """A suggested change to a compose file that straybit could not put into its patch.

    The `reason` is a clause.
    """

    change: Change
    reason: str


@dataclass(frozen=True, kw_only=True)
class Patch:
    """A patch of the user's compose files: the new content of the `files`, and their `diff`.

    Both may have passwords.
    `written` has the changes that the files have afterwards, even if they had them before.
    """

    files: Mapping[str, bytes] = field(repr=False)
    diff: bytes = field(repr=False)
    written: tuple[Change, ...]
    refused: tuple[Refusal, ...]
    replicated: Collection[str] = ()
    """The services that have several containers."""

    def describe_refused(self) -> Iterator[str]:
        """Yield lines that list the compose changes that the user must make by hand, and why.

        These are the changes that straybit could not put into its patch.
        A change that replicas would share gets no lines to copy, since it could lose their data.
        """
        shared = [one for one in self.refused if _is_shared(one.change, self.replicated)]
        for service in dict.fromkeys(one.change.service for one in shared):
            yield f"Not in the patch: each replica of {service} needs a service of its own."
        by_hand = [one for one in self.refused if one not in shared]
        for reason in dict.fromkeys(refusal.reason for refusal in by_hand):
            yield f"Not in the patch, because {reason}:"
            changes = [refusal.change for refusal in by_hand if refusal.reason == reason]
            yield from (f"    {line}" for line in list_additions(changes))


def patch_files(
    files: Mapping[str, bytes],
    changes: Sequence[Change],
    *,
    image_commands: Mapping[str, Sequence[str]] = MappingProxyType({}),
    replicated: Collection[str] = (),
) -> Patch:
    """Return a patch that makes the given changes in some compose files.

    The files are in compose's order, and have relative names.
    `image_commands` has the `CMD` of each service's image.
    The `replicated` services have several containers.
    """
    try:
        stack = Stack({name: _read(name, content) for name, content in files.items()})
    except PatchError as error:
        refusals = tuple(Refusal(change, str(error)) for change in changes)
        return Patch(files={}, diff=b"", written=(), refused=refusals, replicated=replicated)

    written: list[Change] = []
    refused: list[Refusal] = []
    for change in sorted(changes, key=lambda change: not isinstance(change, HostName)):
        try:
            _check(change, replicated, refused)
            stack = write_change(stack, change, image_commands)
            written.append(change)
        except PatchError as error:
            refused.append(Refusal(change, str(error)))

    contents = {name: _encode(stack.documents[name], old) for name, old in files.items()}
    changed = {name: new for name, new in contents.items() if new != files[name]}
    diff = b"".join(line for name in changed for line in _diff(name, files[name], changed[name]))
    return Patch(
        files=changed,
        diff=diff,
        written=tuple(written),
        refused=tuple(refused),
        replicated=replicated,
    )


def _is_shared(change: Change, replicated: Collection[str]) -> bool:
    """Return whether a change would give all replicas of a service one volume or host name."""
    return isinstance(change, NamedVolume | HostName) and change.service in replicated


def _check(change: Change, replicated: Collection[str], refused: Sequence[Refusal]) -> None:
    """Raise PatchError if a suggested change must not be written into any compose file.

    An example is a volume that all replicas of a service would share.
    """
    if MASK.encode() in msgspec.json.encode(change):
        raise PatchError("a part of it is masked as a secret")
    if _is_shared(change, replicated):
        raise PatchError(f"the replicas of {change.service} would share it")
    for earlier, _ in refused:
        # A new container without it would not find its data.
        if isinstance(earlier, HostName) and earlier.service == change.service:
            raise PatchError(f"{change.service} must get its `hostname` at the same time")


def _read(name: str, content: bytes) -> Document:
    try:
        return Document(content.decode("utf-8-sig"))
    except UnicodeDecodeError:
        raise PatchError(f"{name} is not in UTF-8") from None
    except PatchError as error:
        raise PatchError(f"{name} cannot be edited: {error}") from None


def _encode(document: Document, old: bytes) -> bytes:
    return document.text.encode("utf-8-sig" if old.startswith(codecs.BOM_UTF8) else "utf-8")


def _diff(name: str, old: bytes, new: bytes) -> Iterator[bytes]:
    """Yield the lines of a file's unified diff, without the header `diff --git`.

    With that header, git takes the names as relative to the top of the repository.
    In a subfolder, it would then skip the files, and report a success.
    """
    old_name, new_name = (_spell_name(f"{side}/{name}") for side in "ab")
    old_lines, new_lines = (io.BytesIO(content).readlines() for content in (old, new))
    for line in difflib.diff_bytes(difflib.unified_diff, old_lines, new_lines, old_name, new_name):
        yield line if line.endswith(b"\n") else line + b"\n\\ No newline at end of file\n"


def _spell_name(name: str) -> bytes:
    """Return a file's name as it must be written in the header of a unified diff.

    Both `git apply` and `patch` take a tab as the end of a name with spaces.
    """
    return name.encode(errors="surrogateescape") + (b"\t" if " " in name else b"")
