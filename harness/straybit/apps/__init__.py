"""The tools for applications, which repeat a user's own tests or command under faults."""
