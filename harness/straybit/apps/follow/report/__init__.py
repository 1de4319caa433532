"""A route as text, as pages and as advice, and its comparison with an earlier one."""
