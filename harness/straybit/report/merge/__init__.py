"""One report for the folders of several pytest runs: the parts of a suite, or its repeats."""
