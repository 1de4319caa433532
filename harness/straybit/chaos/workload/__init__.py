"""The clients that put a system under load, and the log of their requests."""
