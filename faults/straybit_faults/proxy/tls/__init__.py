"""Ends TLS in the proxy, so that wires and toxics get the plain messages.

    client ==TLS== proxy ==TLS== server

This is the position of a load balancer that ends TLS. It is only for test servers:
the proxy does not verify the server's certificate. The API cannot turn it on, and takes no keys.
"""
