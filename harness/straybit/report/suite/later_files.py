"""The part of a fix's script that looks for files which are newer than the script. No I/O.

The script may run days after it was written. It saves whole folders, so it keeps later files in
those. But a container may since have written somewhere else, and a new one would lose that.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Iterator

from straybit.journal.unsaved import DISPOSABLE, UnsavedData, UserContainer

CONSENT = "LOSE_NEW_FILES"
"""The variable that lets the script run although it would lose such files."""

_LIST_UNSAVED = """
list_unsaved() {
  docker diff "$1" | awk '
    $1 != "D" { path = substr($0, 3); written[path]; sub("/[^/]*$", "", path); folders[path] }
    END { for (path in written) if (!(path in folders)) print path }
  ' | grep -vE "$2" | head -n 10 | sed "s|^|  $1:|"
}
"""
_REFUSAL = (
    "Your containers have written these since straybit ran, and this script would lose them:",
    "Nothing was done. Take the patch back, and run straybit again for a script that keeps them.",
    f"If you can do without them, set {CONSENT}=yes.",
)
_SPECIAL_IN_PATTERN = re.compile(r"[.[\\()*+?{|^$]")


def write_check(unsaved: UnsavedData, services: Collection[str]) -> Iterator[str]:
    """Yield the lines that end a script if these services have files that it does not save.

    A script that goes on from a later step skips them, since its containers may be the new ones.
    """
    if not (containers := [one for one in unsaved.containers if one.service in services]):
        return
    heading, *advice = map(shlex.quote, _REFUSAL)
    yield _LIST_UNSAVED
    yield f'if [ "${{1:-1}}" = 1 ] && [ "${CONSENT}" != yes ]; then'
    yield "  later=$("
    for one in containers:
        yield f"    list_unsaved {one.name} {shlex.quote(_match_safe_paths(one, unsaved))}"
    yield "  )"
    yield '  if [ -n "$later" ]; then'
    yield f"    printf '%s\\n' {heading} \"$later\" {' '.join(advice)} >&2"
    yield "    exit 1"
    yield "  fi"
    yield "fi"


def _match_safe_paths(container: UserContainer, unsaved: UnsavedData) -> str:
    """Return a pattern for `grep -E` that matches what is saved, mounted or disposable."""
    saved = (one.path for one in unsaved.paths if one.container == container.name)
    escaped = (_SPECIAL_IN_PATTERN.sub(r"\\\g<0>", path) for path in (*saved, *container.mounts))
    return "|".join([*(f"^{path}(/|$)" for path in escaped), DISPOSABLE.pattern])
