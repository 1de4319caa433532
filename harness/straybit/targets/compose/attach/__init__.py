"""Attach the proxy to running containers; `straybit_faults.attach` explains the mechanism."""
