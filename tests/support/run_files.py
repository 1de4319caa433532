"""Read the files of a run, to search them for secrets."""

from straybit.apps.follow.history.file import HISTORY_FILE, read_history


def text_in(path):
    """Return the text of a file. A history is unpacked, and its bytes are decoded."""
    return repr(read_history(path)) if path.name == HISTORY_FILE else path.read_text()
