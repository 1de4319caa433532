"""Give a service that reads the Docker API, such as Traefik, an imitation (a view) of it.

Theory of operation.

    sockets       which mounts lead to the engine, and which services get a view for them
    appearance    a container of the copy, as the engine would describe that of the original
    engine_view   the view's container, and the thread that tells it of each change

The view's container has neither a network nor the engine's socket, so it cannot pass a request on.
It answers from what straybit has sent to it, and records each service whose request it refuses.
Such a service does not work as in the original, so it is a gap.
"""
