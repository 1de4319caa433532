"""Work out how many good reads in a row outweigh a bad one.

A balancer may pick a good copy by luck.
"""

READS_AFTER_CHANGE = 15
"""How many good reads confirm an answer that has changed once.

A balancer that picks among three replicas at random misses a bad one in 0.2% of such series.
"""
READS_AFTER_RELAPSE = 60
"""How many good reads confirm an answer after an earlier confirmation has failed.

It is higher, since each further attempt is another chance to pass by luck.
"""


def confirming_reads(changes: int) -> int:
    """Return how many correct reads in a row are needed to trust a value that was misread before.

    `changes` is how often successive reads of that value have differed.
    """
    return READS_AFTER_CHANGE if changes <= 1 else READS_AFTER_RELAPSE
