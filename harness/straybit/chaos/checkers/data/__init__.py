"""The checker of each workload. Trials, storms and reports only use `catalog.py`."""
