# The commands behind the figures in docs/results/measurements.md.
SEEDS ?= 20
TWICE_FOR ?=
AGREE ?= sim,process
SAMPLE ?= 1000
LANES ?= 2

### Measurements
.PHONY: compare-stores recall verdicts agree census july-24 bench bench-sim sim size bench-proxy bench-scale bench-check bench-s3
ALL_STORES = $(shell sed -n 's/^\[\(.*\)\]$$/\1/p' tests/docker/init/stores.toml)
compare-stores: $(VENV)/.dev ## write the table of real stores in docs/results/clusters.md, row by row; STORE names the rows; run it under .ci/engine
	status=0; for store in $(or $(notdir $(STORE)),$(ALL_STORES)); do \
		rm -rf "straybit-out/stores/$$store"; \
		STRAYBIT_REQUIRE_DOCKER=1 $(PYTEST) -v -m docker tests/docker/init/test_known_stores.py \
			-k "[$$store]" $(PYTEST_ARGS) || status=1; \
		$(BIN)/python benchmarks/comparison.py $$store || status=1; \
	done; exit $$status

recall: $(VENV)/.dev ## run straybit on published bugs; PAIRS chooses; run it as `.ci/engine make recall`
	$(BIN)/python benchmarks/recall/run.py --jobs $(or $(JOBS),1) $(PAIRS)

verdicts: $(VENV)/.ready $(IMAGE_FOR_BACKEND) ## run each scenario with SEEDS seeds, without and with defences, and check all verdicts
	$(BIN)/python benchmarks/verdicts.py --seeds $(SEEDS) --backend $(BACKEND) --out $(OUT)/verdicts $(if $(TWICE_FOR),--twice-for $(TWICE_FOR))

agree: $(VENV)/.ready $(if $(findstring docker,$(AGREE)),image) ## compare the outcomes of SAMPLE flips on the backends AGREE; keeps both journals of each disagreement
	$(BIN)/straybit agree --backends $(AGREE) --sample $(SAMPLE) --lanes $(LANES)

census: $(VENV)/.ready ## flip every bit of a state message, without and with defences, in the simulator and with real processes
	$(BIN)/python benchmarks/census.py --backends sim --lanes 1 $(LANES) --controls 10000 --out $(OUT)/census
	$(BIN)/python benchmarks/census.py --backends process --lanes $(LANES) --controls 500 --out $(OUT)/census

july-24: $(VENV)/.ready ## replay July 2008 with 24 storage nodes, without and with defences, at a quarter of the speed; needs the whole machine
	$(BIN)/python benchmarks/verdicts.py --seeds 1 --backend process --out $(OUT)/july-24 --servers 8 16 --balancers 2 4 --only july-2008 --pace 4

bench: $(VENV)/.ready ## measure how long a cluster takes to start, and how long a trial takes
	$(BIN)/python benchmarks/trial.py

bench-sim: $(VENV)/.ready ## measure the simulator: trials per second, a census, and false alarms in 10,000 controls; takes minutes
	$(BIN)/python benchmarks/sim.py

sim: $(VENV)/.ready ## the same with fewer trials and nodes
	$(BIN)/python benchmarks/sim.py --small

size: $(VENV)/.ready ## count lines of code, without blank lines, comments and docstrings
	$(BIN)/python benchmarks/size.py

bench-proxy: $(VENV)/.ready $(TOXIPROXY) ## compare the proxy's speed with Toxiproxy's; needs the whole machine for minutes
	STRAYBIT_TOXIPROXY=$(TOXIPROXY) $(BIN)/python benchmarks/proxy.py --json $(OUT)/bench-proxy.json

bench-scale: $(VENV)/.dev ## measure check and follow at the usual size and at ten times that; needs PostgreSQL and the whole machine
	$(BIN)/python benchmarks/scale.py

bench-check: $(VENV)/.ready $(TOXIPROXY) ## measure the flips per second of pytest --straybit-check, and compare its links with Toxiproxy
	STRAYBIT_TOXIPROXY=$(TOXIPROXY) $(BIN)/python benchmarks/check.py

bench-s3: $(VENV)/.ready $(CACHE)/bench-s3/.ready ## compare the speed of PUT and GET of 1 MiB with moto's server and s3rver; needs the whole machine
	$(BIN)/python benchmarks/s3.py --moto $(CACHE)/bench-s3/bin/moto_server --s3rver $(CACHE)/bench-s3/node_modules/.bin/s3rver --json $(OUT)/bench-s3.json
