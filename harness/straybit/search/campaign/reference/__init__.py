"""Campaigns on the reference cluster."""
