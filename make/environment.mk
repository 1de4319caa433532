# The virtual environment that every other target uses.
PYTHON ?= $(shell for p in python3 python3.13 python3.12 python3.11; do \
	$$p -c 'import sys; sys.exit(sys.version_info < (3, 11))' 2>/dev/null && echo $$p && break; done)
VENV ?= .venv
BIN := $(VENV)/bin
STRAYBIT_INSTALL ?= $(BIN)/pip install --quiet --disable-pip-version-check

# Tests start hundreds of interpreters. Without bytecode, each of them would compile everything it imports.
unexport PYTHONDONTWRITEBYTECODE

# `demo` and `test` need few packages. Other targets add theirs to the same environment.
$(VENV)/.ready: pyproject.toml constraints.txt
	@test -n "$(PYTHON)" || { echo "straybit needs Python 3.11 or newer, and none was found: install one, or say make PYTHON=/path/to/python3" >&2; exit 2; }
	$(BIN)/python -m pip --version >/dev/null 2>&1 || $(PYTHON) -m venv --clear $(VENV)
	$(STRAYBIT_INSTALL) -c constraints.txt -e '.[test]'
	@touch $@

$(VENV)/.dev: $(VENV)/.ready
	$(STRAYBIT_INSTALL) -c constraints.txt -e '.[all,dev]'
	@touch $@

$(VENV)/.docs: $(VENV)/.ready
	$(STRAYBIT_INSTALL) -c constraints.txt -e '.[docs]'
	@touch $@
