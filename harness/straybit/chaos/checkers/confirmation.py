"""How many good reads in a row outweigh a bad one. A balancer may pick a good copy by luck."""

READS_AFTER_CHANGE = 15
"""A balancer that picks one of three replicas at random avoids one this often in 0.2% of cases."""
READS_AFTER_RELAPSE = 60
"""The same after a confirmation has failed, since each further attempt is another chance."""


def confirming_reads(changes: int) -> int:
    """Return how often a node must repeat an answer that it has changed this many times."""
    return READS_AFTER_CHANGE if changes <= 1 else READS_AFTER_RELAPSE
