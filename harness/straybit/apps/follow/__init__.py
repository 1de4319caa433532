"""`straybit follow`: find the hops between services on which a value could change unnoticed.

`tracer.py` is the place to start. Data flows through `route/`, `evidence/`, `rules/` and `report/`.
"""
