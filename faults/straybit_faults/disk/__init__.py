"""Damage to files, and snapshots of folders. `agent.py` does both in a container of its own."""
