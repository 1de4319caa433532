"""Find errors in the output of other programs, and sanitize that output for display."""
