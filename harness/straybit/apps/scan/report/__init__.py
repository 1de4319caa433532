"""The result of a check in words, on a terminal and in files."""
