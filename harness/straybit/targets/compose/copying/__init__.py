"""Run a copy of an application as a compose project of its own. The original is only read.

Theory of operation.

    original    what it runs: its model, containers, images and networks
    seed        its files at one moment, which a run takes once
    project     one copy: a compose file, volumes filled from the seed, and containers
    attempts    start copies until one works, and say what that has cost

The copy's networks are internal, and the engine's host has no address in them. Unlike a firewall
in a container, that holds from the first moment, and after straybit's death. straybit gets in
through the `gate`, a container in all these networks.
`separation` checks each container before it starts, whatever the other modules have planned.
`keys` lists what a copy takes from the compose file, and `guard` keeps tests from the original.
A service that reads the engine gets a `view` of its copy instead.
"""
