"""The checkers of logs and queues: lost messages, duplicates and order."""
