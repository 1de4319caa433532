"""The reference cluster, modelled on Amazon S3 in 2008.

It has storage nodes, gossip nodes and load balancers.

`straybit test` imports this package before pytest does, hence PYTEST_DONT_REWRITE.
"""
