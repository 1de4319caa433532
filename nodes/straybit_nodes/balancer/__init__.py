"""The load balancer, and the alarm for faulty balancers.

A balancer is a gossip member that relays requests to storage nodes.
"""
