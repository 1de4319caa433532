"""Faults on a running system, from steady state back to steady state.

`trial.py` and `repair.py` are what a test uses, and `*_expectations.py` have their checks.
`phases.py` takes a trial through its states. `fault_driver.py`, `messages.py` and `prober.py`
decide when to act and when to look, and `deadline.py` how long to wait.
"""
