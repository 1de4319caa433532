"""The digests and deltas of an exchange between two members.

Theory of operation.
Every view counts its changes,
and after an exchange both members remember how far each knows the changes of the other.
The next exchange carries rows for later changes, and the entries that the other member lacks:
its size depends on the number of changes, not on the number of entries.

A mark is only useful to a member that received all changes before it.
So a digest says after which mark its rows begin,
and up to which mark its sender has the receiver's changes.
If the receiver lacks earlier changes (its memory is new,
or it missed the end of an exchange), it says so in its answer
and gets everything.
If the sender's mark refers to a memory that the receiver no longer has,
the receiver sends all it has.
A member that restarts has not sent anything yet,
so its first digest to each member carries all its rows.
Marks are never trusted for long:
if both members have nothing to send, their summaries must be equal,
or they send each other everything.
So a flipped mark, or an exchange whose end was refused, costs one more exchange but no entry.
"""

from __future__ import annotations

from straybit_nodes.gossip.messages import Digest, GossipEntry, StateMessage
from straybit_nodes.gossip.view import EntryTable, same_memory


class Sync:
    """The marks of one member's exchanges.

    They record how many of its changes each peer has, and how many of each peer's it has.
    """

    def __init__(self, own: str, view: EntryTable) -> None:
        self._own = own
        self._view = view
        self._told: dict[str, int] = {}
        self._heard: dict[str, int] = {}

    def open(self, peer: str) -> Digest:
        """Return the caller's first message."""
        view = self._view
        since = self._told.get(peer, 0)
        changed = view.since(since) if since else None
        rows = view.rows() if changed is None else tuple([entry.row for entry in changed])
        since = 0 if changed is None else since
        return Digest(rows, since, view.mark, self._heard.get(peer, 0), view.summary)

    def answer(self, sender: str, digest: Digest) -> StateMessage:
        """Return the callee's message.

        It has the entries that the caller lacks,
        the callee's own entry, and the owners it requests.
        """
        view = self._view
        told, send, want = self._compare(digest)
        heard = self._heard.get(sender, 0)
        joined = not digest.since or (same_memory(heard, digest.since) and heard >= digest.since)
        news = view.since(digest.heard) if digest.since and digest.heard else None
        if not told >= view.entries.keys():
            rest = view.entries.values() if news is None else news
            send += [entry for entry in rest if entry.owner not in told]
        if joined and news is not None and not send and not want and digest.summary != view.summary:
            joined, send = False, list(view.entries.values())
        if all(entry.owner != self._own for entry in send):
            send.append(view.entries[self._own])
        return StateMessage(tuple(send), tuple(want), everything=not joined, upto=view.mark)

    def reply(
        self, peer: str, opened: int, state: StateMessage, *, quiet: bool, whole: bool
    ) -> StateMessage:
        """Return the caller's last message, after merging `state`.

        `opened` is the `upto` of the caller's digest.
        `quiet` means that only `state` has changed the view since the digest,
        so the peer knows everything.
        `whole` False means that some entries of `state` were refused and have to be sent again.
        """
        view = self._view
        upto = view.mark if quiet else opened
        self.end(peer, upto, state, whole=whole)
        entries = (
            tuple(view.entries.values()) if state.everything else view.pick(state.wanted, self._own)
        )
        return StateMessage(entries, upto=upto)

    def end(self, peer: str, upto: int, last: StateMessage, *, whole: bool) -> None:
        """Store the marks of an exchange after merging the peer's `last` message.

        `upto` is that of the own message.
        """
        _store_mark(self._told, peer, upto)
        _store_mark(self._heard, peer, last.upto if whole else 0)

    def forget(self, peer: str) -> None:
        """Forget the marks of a member that left."""
        self._told.pop(peer, None)
        self._heard.pop(peer, None)

    def _compare(self, digest: Digest) -> tuple[set[str], list[GossipEntry], list[str]]:
        """Compare the rows of a digest with the view.

        Return their owners, the entries that are newer here,
        and the owners whose entries are newer there.
        If versions are equal but hashes differ, the entry is both sent and requested.
        """
        find = self._view.entries.get
        told = {row.owner for row in digest.rows}
        send: dict[
            str, GossipEntry
        ] = {}  # by owner, since a damaged or invalid digest may name one many times
        want: dict[str, None] = {}
        # most rows match the stored entries, and a comprehension skips them twice as fast as a loop
        for row in [
            row for row in digest.rows if (held := find(row.owner)) is None or held.row is not row
        ]:
            owner = row.owner
            held = find(owner)
            if held is None:
                if len(want) < EntryTable.LIMIT:
                    want[owner] = None
                continue
            mine = held.row
            if row == mine:
                continue
            ours, theirs = (mine.generation, mine.version), (row.generation, row.version)
            if ours >= theirs:
                send[owner] = held
            if theirs >= ours:
                want[owner] = None
        return told, list(send.values()), list(want)


def _store_mark(marks: dict[str, int], peer: str, mark: int) -> None:
    """Store the mark, unless it is 0 or there are already as many peers as a view can hold."""
    if mark and (peer in marks or len(marks) < EntryTable.LIMIT):
        marks[peer] = mark
    else:
        marks.pop(peer, None)
