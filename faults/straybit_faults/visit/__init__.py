"""A visit to an application: its requests, and the client that replays them in the visitor."""
