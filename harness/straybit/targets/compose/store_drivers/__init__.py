"""Connect the driver of each known store to the containers of its nodes."""
