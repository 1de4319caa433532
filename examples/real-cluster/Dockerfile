# Serf, from Debian's package.
ARG BASE=debian:bookworm-slim
FROM ${BASE}
RUN apt-get update && apt-get install -y --no-install-recommends serf && rm -rf /var/lib/apt/lists/*
USER nobody
