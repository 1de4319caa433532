"""`straybit check compose.yaml`: which kinds of message and of file have no checksum.

Theory of operation.
A run is a series of *rounds*, each of which is one trial. Rounds without a flip find the *places*,
and the log lines that are usual. Later rounds flip bits in several places at once:

    planner -> Round -> driver -> RoundObservation -> judge -> Attempts -> notebook -> rows

That is quick, but the evidence must then name its flip. A wrong value does so by being unique,
and a log line by its node and its time. Other evidence counts only if it comes again when the
place is tried alone, and harm only on a cluster that no earlier flip can have damaged.
"""
