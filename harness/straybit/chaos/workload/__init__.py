"""Clients, the load they put on a system, and the ledger of what they wrote."""
