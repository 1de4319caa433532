"""The keys of what the controller adds to a worker's input."""

CHANNEL = "straybit_channel"
OWNER = "straybit_owner"
"""The key for what identifies the controller in the labels of a seed."""
IS_LIVE = "straybit_is_live"
"""The key for whether the controller shows a status."""
