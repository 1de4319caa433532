# The bank in containers, with every key that `x-straybit` had in 0.3. PORT is a free port.
# The ledger answers any ping, and notes which commands ran in it.
services:
  bank:
    image: python:3.12-slim
    command: [python3, /bank.py, serve, 0.0.0.0, "8000"]
    environment: {LEDGER_URL: "http://ledger:9000"}
    volumes: ["./bank.py:/bank.py:ro"]
    ports: ["127.0.0.1:${PORT}:8000"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/8000"], interval: 1s, retries: 30}
    init: true
  ledger:
    image: python:3.12-slim
    command: [python3, -m, http.server, "9000"]
    healthcheck: {test: [CMD, bash, -c, "</dev/tcp/127.0.0.1/9000"], interval: 1s, retries: 30}
    init: true
x-straybit:
  traffic: python3 -S bank.py
  reset: {ledger: echo reset >> commands.log}
  state: {ledger: echo state >> commands.log}
  notices: {bank: turned a deposit away}
  may_damage: [archive.invalid]
