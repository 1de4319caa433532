"""The user's own data: what a driver reads of it, and how two readings differ."""
