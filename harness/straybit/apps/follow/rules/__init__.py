"""From the evidence to a verdict. `table.py` has all rules in their order. No I/O."""
