"""`straybit follow`: find the hops between services on which a value could change unnoticed.

`tracer.py` is the place to start.
"""
