"""Translations that keep programs for earlier versions working.

Each entry names the version that it is for. This package imports the core, and never the reverse:
`modules.install` adds the old import paths, and `classes.attach` extends today's classes.
Only the modules through which a user's program enters call them; see tests/unit/test_arrows.py.

A released name that needs no translation is part of its own class or command.
Old files are opened by `straybit.old_files`.
"""
