"""The volumes of a compose application: which may be touched, their snapshot, and bit rot."""
