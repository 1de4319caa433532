# Redis as a broker, which conftest.py has a client for. With APPENDONLY=no, the test fails.
services:
  broker:
    image: redis:7.0.15-alpine
    command: redis-server --protected-mode no --appendonly ${APPENDONLY:-yes}
    dns: 127.0.0.1

networks:
  default: {internal: true}

x-straybit:
  healthy: {broker: redis-cli -e ping}
