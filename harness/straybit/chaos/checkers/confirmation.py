"""Work out how many good reads in a row outweigh a bad one.

A balancer may pick a good copy by luck.
"""

READS_AFTER_CHANGE = 15
"""How many good reads confirm an answer that has changed once.

A balancer that picks one of three replicas at random avoids one this often in 0.2% of cases.
"""
READS_AFTER_RELAPSE = 60
"""How many good reads confirm an answer after an earlier confirmation has failed.

It is higher, since each further attempt is another chance to pass by luck.
"""


def confirming_reads(changes: int) -> int:
    """Return how many correct reads in a row confirm a value whose earlier reads disagreed.

    `changes` is how often the result of reading that value has changed.
    """
    return READS_AFTER_CHANGE if changes <= 1 else READS_AFTER_RELAPSE
