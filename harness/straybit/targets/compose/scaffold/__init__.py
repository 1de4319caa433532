"""`straybit init --file`: watch an application, and draft a chaos suite for it."""
