"""The nodes of an application, the links between them, and the traffic on these links."""
