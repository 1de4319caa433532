"""Run the tests of a compose application side by side on copies, on workers of pytest-xdist.

Theory of operation.

    startup      decides whether a run has workers, and how many
    rota         which worker runs which test, and when one may run alone
    controller   answers the workers, and keeps the seed that they share
    worker       runs the tests that it is given, each on its own copy
    messages     what the two send each other, on a channel of their own
    display      shows the progress of all workers

One worker begins. It takes the seed and starts a copy, as a run without workers would.
Only that shows how many copies the engine has room for, and so many workers are then admitted.

xdist makes a worker commit itself to its next test before it starts the present one. With tests
that take a minute, some would wait while workers are idle. So each worker gets the whole list,
claims a test when it has finished the last one, and passes over all others.
"""
