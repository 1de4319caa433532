"""Evidence from the nodes' logs, state and messages, and the advice that follows from it."""
