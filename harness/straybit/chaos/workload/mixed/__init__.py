"""The mixed workload: several clients overwrite, read and delete a few hot keys."""
