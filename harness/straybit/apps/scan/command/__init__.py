"""`straybit check -- COMMAND`: the parts of a check that are specific to commands."""
