"""Other programs' text: finding what matters in it, and making it safe to show."""
