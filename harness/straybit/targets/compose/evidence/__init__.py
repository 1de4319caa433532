"""What trials learn from the nodes: their logs, their state and their messages."""
