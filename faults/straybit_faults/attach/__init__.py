"""The programs that put the proxy in front of running containers. They only run on Linux.

Theory of operation.
A *sidecar* joins the network namespace of one container, and lets the kernel redirect incoming
connections to itself. For each one, it connects to the service and passes both sockets to the
*hub*. A socket stays in the namespace in which it was created, so the hub needs neither a network
nor privileges. It runs the proxy for all links, and toxics and receipts outlast any restart.

For new connections, see `admission`; for those that are older than the sidecar, see `resets`.
Datagrams reach the hub only while a toxic needs them; see `diversion`. For partitions, see `cuts`.

    straybit --stdin, stdout-- hub --Unix socket-- sidecar (one for each container)

Each program exits when its connection to the left is closed. The rules of a sidecar belong to a
socket that both it and the hub hold, and the kernel deletes them when both have closed it.
So whichever is killed, the other can still end the connections in order.
"""
