"""`pytest --straybit-check`: the plugin, and the processes that repeat tests."""
