"""The writes through an application: where an id goes, and where it was lost."""
