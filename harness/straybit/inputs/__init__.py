"""Parsers for what users type and save, shared by the command line and the pytest plugin."""
