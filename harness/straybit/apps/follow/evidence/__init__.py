"""What a run with a flip shows, compared with the runs without one. No I/O."""
