"""July 2008: single bits flip in gossip messages that carry no checksum."""
