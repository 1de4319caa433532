"""The fallback for engines and images that cannot attach: create the services again, with proxies.

It only sees the links that the compose file shows. It is kept for existing set-ups.
"""
