"""Make a short visit from the exchanges of a recording. This package does no I/O.

Theory of operation. A visit stores something and shows it again, so some text that the user has
sent comes back in a later reply. That text becomes the id. The request that has first sent it is
the write, and a reply that shows it is the read. Every token, cookie and id in those requests is
traced to an earlier reply, whose request is then needed as well. All other requests are left out.

One recording cannot tell a constant from a value that changes, so there are several candidates,
with the shortest and likeliest first. The proof decides between them.

    fields        take a request apart, and put it together with placeholders
    parts         the values inside a value
    credentials   tokens, variables, and what cannot be repeated
    named         the passwords that are called so
    evidence      the values that may be passwords, to judge by what the application did
    passwords     both kinds, and how they are kept out of a visit
    seen          what the client has seen, and what it has made up
    marks         the text that stands for the id, and the other words that each write needs anew
    takes         how to find a value in a reply
    story         the part that each exchange plays
    sources       the earlier reply that has a value
    expectations  what tells a success from a refusal
    outline       the requests of one candidate
    learner       the candidates, in order
"""
