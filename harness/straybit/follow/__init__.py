"""The way of a value through the services of an application,
and where it could change without anybody noticing.
"""
