"""Faults on a link, and the proxy that injects them."""
