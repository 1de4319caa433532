"""The keys of what the controller adds to a worker's input."""

CHANNEL = "straybit_channel"
OWNER = "straybit_owner"
"""The key for the main process's identity, with which a shared snapshot is labelled."""
IS_LIVE = "straybit_is_live"
"""The key for whether the controller shows a status."""
