"""Faults on a running system, from steady state back to steady state.

`phases.py` decides when to act and when to look. `trial.py` and `repair.py` are what a test uses.
"""
