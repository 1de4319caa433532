"""Parsers for user input, shared by the command line and the pytest plugin."""
