"""The data that a system holds, for trials and checks alike:
read it, learn what is usual, and find what differs.

- `sources` reads it as facts, from a server, a folder or a command.
- `lines` reads the output of a command line by line: by number, or in any order.
- `facts` learns from unharmed runs what may vary, and compares the rest.
"""
