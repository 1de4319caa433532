"""Gossip that advances one scripted step at a time, which is fast enough for campaigns."""
