"""The records of what a trial did and saw. Trials write these records, and checkers read them."""
