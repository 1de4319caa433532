"""The checkers of logs and queues: what each of them has lost, and what else it has kept to."""
