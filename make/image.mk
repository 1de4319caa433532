# The container image of the nodes and the proxy.
VERSION := $(shell sed -n 's/^version = "\(.*\)"/\1/p' pyproject.toml)
STRAYBIT_IMAGE ?= straybit:$(VERSION)
STRAYBIT_BASE ?= python:3.11-slim-bookworm
IMAGE_PYTHON ?= 3.11
STRAYBIT_TOXIPROXY_IMAGE ?= ghcr.io/shopify/toxiproxy:2.12.0
# Images are built for the engine's processor. Without an engine, wheels are made for this machine's.
ARCHITECTURE = $(or $(strip $(shell docker version --format '{{.Server.Arch}}' 2>/dev/null)),$(shell uname -m))
MACHINE = $(subst amd64,x86_64,$(subst arm64,aarch64,$(ARCHITECTURE)))
WHEEL_TAGS := manylinux_2_28 manylinux_2_17 manylinux2014
# aiohttp needs these before Python 3.13, but pip decides that by this machine's Python.
BACKPORTS := typing-extensions

### The container image
.PHONY: wheels engine image always
wheels: build/wheels/needed build/wheels/own ## build wheels of straybit and its nodes' dependencies for the image's Python

engine:
	@command -v docker >/dev/null || { echo "there is no docker client on the path: install Docker, or use BACKEND=process" >&2; exit 2; }
	@docker version >/dev/null || { echo "no Docker engine answers: start one, or use BACKEND=process" >&2; exit 2; }

# An attestation would give an unchanged image a new ID.
image: engine wheels ## build the container image for the nodes and the proxy, and download Toxiproxy's if it is missing
	BUILDX_NO_DEFAULT_ATTESTATIONS=1 docker build --quiet --network none --platform linux/$(ARCHITECTURE) --build-arg BASE=$(STRAYBIT_BASE) --build-arg VERSION=$(VERSION) -t $(STRAYBIT_IMAGE) -f nodes/Dockerfile .
	@docker image inspect $(STRAYBIT_TOXIPROXY_IMAGE) >/dev/null 2>&1 || docker pull --quiet $(STRAYBIT_TOXIPROXY_IMAGE)

# This file changes only when the wheels have to be downloaded again.
build/wheels/options: always
	@mkdir -p $(@D)
	@options='--python-version=$(IMAGE_PYTHON) $(patsubst %,--platform=%_$(MACHINE),$(WHEEL_TAGS))'; \
	[ "$$options" = "$$(cat $@ 2>/dev/null)" ] || echo "$$options" >$@

build/wheels/needed: build/wheels/options nodes/requirements.txt constraints.txt | $(VENV)/.ready
	rm -rf $@ $@.new
	$(BIN)/pip download --quiet --disable-pip-version-check --only-binary :all: $$(cat $<) -c constraints.txt -r nodes/requirements.txt $(BACKPORTS) -d $@.new
	mv $@.new $@

build/wheels/own: pyproject.toml $(shell find harness nodes faults -type f ! -name '*.pyc') | $(VENV)/.ready
	rm -rf $@
	$(BIN)/pip wheel --quiet --disable-pip-version-check --no-deps -w $@ .
