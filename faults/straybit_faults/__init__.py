"""Faults on a link, and the proxy that injects them.

`straybit test` imports this package before pytest does, hence PYTEST_DONT_REWRITE.
"""
