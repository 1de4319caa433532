"""The workload for brokers: producers send unique values, and consumers acknowledge them."""
