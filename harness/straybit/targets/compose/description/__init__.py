"""What a compose file says: its services, its `x-straybit`, and the files beside it."""
