"""One session with a user's application, for `follow` and `disrupt`. Start at `session.py`."""
