"""What the terminal shows of a pytest run: progress, a sentence for each test, and a table."""
