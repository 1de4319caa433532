"""MySQL or MariaDB."""
