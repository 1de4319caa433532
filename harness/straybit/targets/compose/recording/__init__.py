"""`straybit record`: watch one visit to a copy, and make a short visit from it.

    exchanges   what was recorded
    ports       the original's addresses, and where a copy has them
    proxy       records, and leads the original's addresses to the copy
    browser     a browser that uses that proxy
    command     a script in place of the browser
    isolation   gives such a script a network of its own
    challenge   sends wrong values, to see which are passwords
    learning    makes candidates for a visit from the exchanges; it does no I/O
    choice      keeps the first candidate that proves itself
    plain_copy  a copy that gets no fault
    recorder    does all of that on two copies
    listing     names the visit in the description
    side_doors  the addresses that `init` prints
    links       turns the addresses in their replies back to them

The format of a visit and its replayer are in `straybit_faults.visit`.
"""
