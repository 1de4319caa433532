"""Read a compose file: its services, its `x-straybit` description, and the files beside it."""
