"""A reboot, `down` and `up`, and an update: what happens to a whole application.

Theory of operation.
These run on a copy, which is a compose project of its own, and is discarded afterwards.
So the real commands run, and straybit only follows each name to its new container.
Only the engine cannot really be restarted, since it also runs the user's own containers.
"""
