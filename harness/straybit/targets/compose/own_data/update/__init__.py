"""Compare the application's data across an update, which may move it. See `watch.py`."""
