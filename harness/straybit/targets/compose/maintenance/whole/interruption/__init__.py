"""An update whose migration is killed in its middle.

Theory of operation.
Nobody knows beforehand how many commits a migration has. So one copy gets several kills, each after
more commits than the one before, and each is followed by a real `up`. That goes on until a start
reaches no further point. Two triggers find the points: `sql_trigger` holds a request to PostgreSQL
or MySQL in the proxy, and `sqlite_trigger` takes the lock of a database.

A migration is what a replaced service, a job or a hook does to a schema, or to data while it is
still starting. If the application does not work in the end, `control` repeats the update without
a kill, on the volumes as they were before.
"""
