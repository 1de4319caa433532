# The Redis client needs async-timeout only on Debian's early patch release of Python 3.11.
wheels 'prefect[redis]==3.9.4' fastapi==0.150.0 async-timeout
debs tini
