"""Parsers for the server-to-server protocols of the ready-made systems."""
