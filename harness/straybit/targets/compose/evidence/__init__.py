"""What trials learn from the nodes: their logs, their state, their data and their messages."""
