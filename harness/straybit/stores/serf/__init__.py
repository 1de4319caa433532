"""Serf."""
