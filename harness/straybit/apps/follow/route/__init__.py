"""Where a value travels in baseline runs, and how to aim a flip at it. No I/O."""
