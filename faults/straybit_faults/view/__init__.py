"""The program that answers a copy's services in place of the engine. It cannot reach the engine."""
