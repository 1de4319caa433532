"""The fallback where straybit cannot attach: recreate the services with proxies between them.

It only sees the links that the compose file shows. It is kept for existing set-ups.
"""
