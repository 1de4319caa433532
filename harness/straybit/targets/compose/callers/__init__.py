"""The services of the application that use a store, and whether they work."""
