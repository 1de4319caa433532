"""Decide which changes to the user's values in an update of the application are losses.

A column that lacks some of its values has lost them.
One that lacks all may have been dropped or encoded anew on purpose, which only the user knows.
The user can accept either by name, but not a whole database that is empty or abandoned.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.history.own_data import OwnDataCheck, Place, UpdateCheck
from straybit.chaos.history.survey import Dataset
from straybit.chaos.history.values import ColumnLoss, DatabaseValues, name_change

MAX_NAMED_COLUMNS = 3
ON_PURPOSE = "the update may have dropped them on purpose, or encoded them anew"


@dataclass(frozen=True, kw_only=True)
class UpdateLoss:
    """A loss of the user's data in an update of the application to a new version.

    `predicate` describes the loss in words that follow the dataset's name.
    If there is an `excuse`, the test has no verdict.
    """

    dataset: Dataset
    predicate: str
    names: tuple[str, ...] = ()
    """The names by which `accept_gaps` accepts this loss."""
    exemption: str = ""
    """The entry of `exempt` that accepts the loss of a whole database."""
    excuse: str = ""
    place: Place | None = None
    """Where the dataset is or was stored, if that storage is discarded with its container."""


def judge_update(check: OwnDataCheck) -> Iterator[UpdateLoss]:
    """Yield the data that an application's update lost from databases, unless it is accepted."""
    if (update := check.update) is not None:
        for database in update.databases:
            rules = _Rules(database, update, check)
            yield from rules.judge_whole() or [*rules.judge_columns(), *rules.judge_pages()]


def list_accepted(check: OwnDataCheck) -> list[ColumnLoss]:
    """Return the losses of column values that the user allows a new application version to cause.

    The user accepts such a loss by naming its table or column in the description.
    """
    if (update := check.update) is None:
        return []
    losses = (loss for database in update.databases for loss in database.losses)
    return [loss for loss in losses if _is_accepted(loss, update, check.owner)]


def _is_accepted(loss: ColumnLoss, update: UpdateCheck, owner: str) -> bool:
    places = (loss.table, f"{loss.table}.{loss.column}")
    return any(name_change(owner, place) in update.accepted for place in places)


@dataclass(frozen=True)
class _Rules:
    database: DatabaseValues
    update: UpdateCheck
    check: OwnDataCheck

    @property
    def _where(self) -> str:
        return f"in {self.check.service} " if self.check.service else ""

    @property
    def _why_unproven(self) -> str:
        place = self.update.unread_place
        return f"they may be in {place}, which straybit could not read" if place else ""

    def judge_whole(self) -> list[UpdateLoss]:
        database, update = self.database, self.update
        dataset = Dataset("database", database.name)
        lost = f"{_count_share(database.lost, database.compared)} that it had"
        place = None
        if update.moved_into is not None:
            dataset, place = Dataset("database", update.moved_to), update.moved_into
            predicate = f"has got the values of {database.name}, and is {place}"
        elif database.is_abandoned and database.is_emptied:
            predicate = f"is abandoned: the update has made an empty one, {database.twin}"
        elif update.discarded_with is not None and database.losses:
            place = update.discarded_with
            predicate = f"has lost {lost}. Its file is {place}"
        elif database.is_emptied:
            beside = f", beside the new {database.twin}" if database.twin else ""
            predicate = f"has started empty{beside}, and has lost {lost}"
        else:
            return []
        loss = UpdateLoss(
            dataset=dataset,
            predicate=self._where + predicate,
            exemption=database.name if self.check.service else f"{database.name}.*",
            excuse="" if place else self._why_unproven,
            place=place,
        )
        return [loss]

    def judge_columns(self) -> Iterator[UpdateLoss]:
        """Yield each table in whose columns a new version of the application has lost values.

        Losses that the user accepts are left out.
        Proven losses come first, then those that the update may have intended.
        """
        groups = defaultdict(list)
        for loss in self.database.losses:
            if not _is_accepted(loss, self.update, self.check.owner):
                groups[loss.is_whole and not loss.is_cut, loss.table].append(loss)
        for (is_open, table), losses in sorted(groups.items()):
            predicate = f"{self._where}has lost {_describe_columns(losses)}"
            if self.database.is_abandoned:
                predicate += f" on its way to {self.database.twin}"
            names = (name_change(self.check.owner, loss.place) for loss in losses)
            yield UpdateLoss(
                dataset=Dataset("table", table),
                predicate=predicate,
                names=tuple(dict.fromkeys(names)),
                excuse=ON_PURPOSE if is_open else self._why_unproven,
            )

    def judge_pages(self) -> Iterator[UpdateLoss]:
        for hidden in self.database.hidden:
            name = name_change(hidden.service, f"page:{hidden.page}")
            if name not in self.update.accepted:
                values = _count_share(hidden.count, hidden.total)
                if hidden.count == hidden.total > 1:
                    values = f"any of the {hidden.total:,} values"
                yield UpdateLoss(
                    dataset=Dataset("page", hidden.page),
                    predicate=(
                        f"of {hidden.service} no longer shows {values} of {self.database.name} "
                        "that it showed, although the update has kept them"
                    ),
                    names=(name,),
                )


def _count_share(count: int, total: int) -> str:
    if count < total:
        return f"{count:,} of the {count_of(total, 'value')}"
    return "the value" if total == 1 else f"all {total:,} values"


def _describe_columns(losses: Sequence[ColumnLoss]) -> str:
    """Describe the values that a table's columns lost in an application's update.

    An example is `25 of the 50 values in its column body (cut short)`.
    """
    phrases = []
    for loss in sorted(losses, key=lambda one: -one.count)[:MAX_NAMED_COLUMNS]:
        phrase = f"{_count_share(loss.count, loss.total)} in its column {loss.column}"
        if loss.is_cut:
            phrase += " (cut short)"
        elif loss.is_replaced:
            phrase += " (it has others instead)"
        elif loss.is_whole and loss.count < loss.total:
            phrase += " (all with some keys in its JSON)"
        phrases.append(phrase)
    if more := len(losses) - len(phrases):
        phrases.append(f"values in {count_of(more, 'more column')}")
    return ", and ".join(phrases)
