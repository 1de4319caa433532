"""Write the changes of a fix as a patch for the user's compose files, which stay as they are.

    tree        where each value of a YAML text stands, and what the text means
    spelling    new values as YAML
    document    edits of that text, each checked by parsing the result
    stack       several compose files, and the one in which a setting belongs
    settings    the edits for each kind of change
    flags       the edits for a store's flag
    patch       all changes of a fix, and their diff
    offer       the patch and its script as files, and what to tell the user

Only `offer` does I/O.
"""
