"""The report of a pytest run: one row for each test, which opens to its story."""
