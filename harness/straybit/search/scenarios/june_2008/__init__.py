"""June 2008: a load balancer corrupts single bytes of customers' objects."""
