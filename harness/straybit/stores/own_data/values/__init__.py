"""Compare the user's data by its values, wherever an update has put them.

tables       what a reader yields: columns, and batches of rows
cells        the values in a cell, and their digests
roles        the tables, rows and columns that are not the user's data
bags         multisets of digests, in a temporary file
inventory    all values of an application at one moment
baseline     the values that an update owes
heirs        the columns that have got the values of another
losses       how many values of each column are nowhere
times        how many times a column has lost
twins        new databases with the tables of an old one
pages        the values that a page shows
comparison   all of that, as records for a history
sqlite       read an SQLite database
stores       read a store, through the `ValueReader` of its driver
"""
