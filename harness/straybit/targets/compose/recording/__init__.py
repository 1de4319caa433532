"""`straybit record`: watch one visit to a copy, and make a short visit from it.

exchanges   what was recorded
proxy       records, and leads the original's addresses to the copy
browser     a browser that uses that proxy
command     a script in place of the browser
isolation   gives such a script a network of its own
learning    makes candidates for a visit from the exchanges; it does no I/O
choice      keeps the first candidate that proves itself
recorder    does all of that on copies
listing     names the visit in the description
"""
