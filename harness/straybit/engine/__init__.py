"""What `search` and `apps` share: the experiment loop, captured traffic, and stored data."""
