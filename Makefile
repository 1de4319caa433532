# The everyday targets. Each one installs what it needs in .venv. `make help-all` lists the others.

# Where the cluster runs: process, docker or sim.
BACKEND ?= process
# Where reports go.
OUT ?= straybit-out
# More options for `straybit demo` and for pytest.
DEMO ?=
PYTEST_ARGS ?=
# What `make unit` runs.
UNIT ?= tests/unit

IMAGE_FOR_BACKEND := $(if $(filter docker,$(BACKEND)),image)

include make/environment.mk make/programs.mk make/image.mk
include make/chaos.mk make/tests.mk make/measurements.mk

.DEFAULT_GOAL := help
.PHONY: demo chaos chaos-real chaos-garage chaos-minio test unit check test-docker docs clean help help-all

### Try straybit
demo: $(VENV)/.ready $(IMAGE_FOR_BACKEND) ## replay both S3 incidents of 2008, without and with defences, and write a report
	STRAYBIT_FROM_MAKE=1 $(BIN)/straybit demo --backend $(BACKEND) $(DEMO)

chaos: chaos-anywhere ## run examples/chaos: in containers if they work, otherwise on processes

chaos-real: chaos-on-real-nodes ## run examples/real-cluster on SeaweedFS, nginx and Serf; needs a Docker engine

chaos-garage: chaos-on-garage ## run examples/garage, with bit rot on three Garage nodes; needs a Docker engine

chaos-minio: chaos-on-minio ## run examples/minio, where a storm usually finds harm; needs a Docker engine

### Work on straybit
test: $(VENV)/.ready ## run the quick tests
	$(PYTEST) $(SPREAD) --stage tests $(PYTEST_ARGS)

unit: $(VENV)/.ready ## run only the unit tests, or the quick tests in UNIT
	$(PYTEST) $(SPREAD) $(UNIT) -m 'not slow and not proof and $(HERE)' $(PYTEST_ARGS)

check: $(VENV)/.dev ## run ruff, mypy and the test of the import rules
	$(BIN)/ruff check .
	$(BIN)/ruff format --check .
	$(BIN)/mypy
	$(BIN)/pytest -q tests/unit/test_arrows.py

test-docker: image $(VENV)/.dev ## run the tests in containers; needs a Docker engine
	STRAYBIT_REQUIRE_DOCKER=1 $(PYTEST) -m docker $(PYTEST_ARGS)

docs: $(VENV)/.docs ## build the documentation site in build/docs; every warning is an error
	$(BIN)/sphinx-build -q -W --keep-going -n -d build/doctrees docs build/docs
	@echo "build/docs/index.html"

clean: ## remove everything that these targets created
	rm -rf $(VENV) .venv-readme $(LOWEST) $(OUT) build .mypy_cache .ruff_cache .pytest_cache .hypothesis

help:
	@awk -f make/help.awk Makefile

help-all: ## also list the longer tests, the measurements and the installers
	@awk -f make/help.awk $(MAKEFILE_LIST)
