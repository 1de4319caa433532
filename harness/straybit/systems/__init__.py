"""Systems that people run, ready-made for `straybit check SYSTEM`;
docs/systems.md has the results.
"""
