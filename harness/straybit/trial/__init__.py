"""Faults on a running system, from steady state back to steady state.

Data flows one way, and nothing to the right of the history touches the system:

    fault.py, observer.py, prober.py --> history.py --> checkers/ --> record.py

`phases.py` decides when to act and when to look. `trial.py` and `repair.py` are what a test uses.
"""

from straybit.compat.modules import finder_of

__getattr__ = finder_of(__name__)
