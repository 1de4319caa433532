"""The proxy: Toxiproxy's API on its own epoll loop,
with toxics that can change single bits and whole messages.
"""
