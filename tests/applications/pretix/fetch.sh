# The Redis client needs async-timeout only on Debian's early patch release of Python 3.11.
wheels pretix==2026.8.0 gunicorn async-timeout
