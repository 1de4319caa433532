"""Disk faults on a compose application: which volumes they may damage, and their helpers."""
