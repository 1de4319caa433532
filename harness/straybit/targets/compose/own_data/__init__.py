"""The data of the application in a copy: its files, its SQLite, and its requests to the stores."""
