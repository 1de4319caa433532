"""Trace a flipped value inside a test process, to tell a checksum from luck."""
