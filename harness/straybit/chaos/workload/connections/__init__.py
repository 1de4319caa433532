"""The stores of a system, and the connections through which workloads reach their nodes."""
