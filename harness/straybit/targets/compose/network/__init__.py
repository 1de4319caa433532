"""The links between services, their proxies, and the traffic that these see."""
