"""The default workload: each key is written once, and must be there after every fault."""
