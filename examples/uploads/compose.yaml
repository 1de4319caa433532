# A service that keeps uploads in files, and their names in SQLite. See docs/guides/writes.md.
services:
  web:
    image: python:3.12.7-slim
    command: python -u /app/app.py
    environment:
      SYNC_UPLOADS: ${SYNC_UPLOADS:-}
    init: true
    restart: unless-stopped
    ports: ["127.0.0.1::8000"]
    volumes:
      - ./app.py:/app/app.py:ro
      - data:/data
volumes:
  data: {}
