"""The journal of a run, and the result that is computed from it."""

from straybit.journal.file import (
    Journal,
    JournalDamaged,
    JournalError,
    JournalRefused,
    read_journal,
)

# Programs for version 0.1 import these names from here.
__all__ = ["Journal", "JournalDamaged", "JournalError", "JournalRefused", "read_journal"]
