"""The volumes of a compose application: which may be touched, their copies, and their agents."""
