"""Commands that choose the faults for a cluster by themselves."""
