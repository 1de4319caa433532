"""Keep the user's own test code from the original, while it tests a copy.

Theory of operation. Code gets at the original through the engine, or through a port.

    rules           which requests to the engine concern the original
    inventory       what the original has, for those rules
    engine_socket   a socket in front of the engine, which refuses those. It is DOCKER_HOST
    ports           which addresses lead to the original
    landlock        the kernel refuses these ports to each program that a test starts
    interception    applies all of that to this process and its children
    guard           does so for one application, during a block
    traffic         puts each run of the traffic in such a block; the pytest plugin does the rest

This is meant for accidents. Code that wants to get around it can.
"""
