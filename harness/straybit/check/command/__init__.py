"""`straybit check -- COMMAND`: what is special about checking a command."""
