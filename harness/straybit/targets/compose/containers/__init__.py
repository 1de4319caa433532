"""The running containers of an application: find, stop and start them, and run commands."""
