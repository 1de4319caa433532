"""What the servers of these systems send each other."""
