# The beacon sends heartbeats and reports over UDP. Any other report sets off an alarm for good.
x-python: &python {image: "python:3.12-slim", init: true, dns: 127.0.0.1}
services:
  beacon:
    <<: *python
    depends_on: [watcher]
    entrypoint: [python3, -c]
    command:
      - |
        import itertools, socket, time
        sender = socket.socket(type=socket.SOCK_DGRAM)
        for text in itertools.cycle([b".", b".", b"all is well"]):
            sender.sendto(text, ("watcher", 7000))
            time.sleep(0.2)
  watcher:
    <<: *python
    entrypoint: [python3, -c]
    command:
      - |
        import pathlib, socket
        receiver = socket.socket(type=socket.SOCK_DGRAM)
        receiver.bind(("", 7000))
        while text := receiver.recv(99):
            if len(text) > 1 and text != b"all is well":
                pathlib.Path("/tmp/alarm").touch()
networks:
  default: {internal: true}
x-straybit:
  copy: false
  state:
    watcher: test -e /tmp/alarm && echo alarm || echo quiet
