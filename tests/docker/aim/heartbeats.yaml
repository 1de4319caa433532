x-python: &python {image: "python:3.12-slim", init: true, dns: 127.0.0.1}
services:
  a:
    <<: *python
    command: bash -c 'while sleep 2; do echo price 19.99 >/dev/tcp/b/8000; done'
  b: {<<: *python, command: python3 -m http.server 8000}
networks:
  default: {internal: true}
x-straybit:
  copy: false
  groups:
    peers: [a, b]
