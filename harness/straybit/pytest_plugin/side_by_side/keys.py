"""The keys of what the controller adds to a worker's input."""

CHANNEL = "straybit_channel"
OWNER = "straybit_owner"
"""What identifies the controller in the labels of a seed."""
IS_LIVE = "straybit_is_live"
"""Whether the controller shows a status."""
