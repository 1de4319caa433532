"""The faults that a test can apply. `fault.py` has their interface."""
