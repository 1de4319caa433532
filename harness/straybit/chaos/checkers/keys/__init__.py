"""The checkers of the mixed workload. Each key is judged by itself."""
