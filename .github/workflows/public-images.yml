# The quickstart and the stores' live tests, on the public images instead of our stand-ins.
name: Public images

on:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  public-images:
    strategy:
      fail-fast: false
      matrix:
        store: [consul, elasticsearch, etcd, kafka, minio, mongodb, mysql, nats, opensearch, postgres, rabbitmq, redis]
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-python@v7
        with:
          python-version: "3.11"
          cache: pip
          cache-dependency-path: constraints.txt
      - run: make public-images STORE=${{ matrix.store }}
