"""Verdicts from a stored history. Nothing here does I/O.

`usual` learns from the baseline runs. `differences`, `writes` and `recovery` compare a trial with
them. `evidence` collects the results, and the first rule in `table` that applies decides.
"""
