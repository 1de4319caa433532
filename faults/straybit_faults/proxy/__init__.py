"""The proxy: Toxiproxy's API on an epoll loop.

Its toxics can also change single bits and whole messages.
"""
