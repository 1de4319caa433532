# The commands behind the figures in docs/results and benchmarks/README.md.
SEEDS ?= 20
TWICE_FOR ?=
AGREE ?= sim,process
SAMPLE ?= 1000
LANES ?= 2

### Measurements
.PHONY: public-images products updates compare-stores findings remedies applications clients systems real-maps false-alarms recall verdicts agree census july-24
.PHONY: bench bench-sim sim size bench-proxy bench-scale bench-check bench-s3
compare-stores: $(VENV)/.dev ## write the table of real stores in benchmarks/comparison.md, row by row; STORE names the rows; run it under .ci/engine
	$(BIN)/python benchmarks/matrix.py $(STORE)

products: image $(VENV)/.dev ## write the table of real products in docs/results/findings.md; PRODUCTS names the rows; run it under .ci/engine
	$(BIN)/python benchmarks/products/measure.py $(PRODUCTS)

updates: image $(VENV)/.dev ## write the table of real updates in docs/results/findings.md; PRODUCTS names the rows; run it under .ci/engine
	$(STRAYBIT_INSTALL) uv
	$(BIN)/python benchmarks/products/measure_updates.py $(PRODUCTS)

PUBLIC_STORES := $(or $(STORE),consul elasticsearch etcd kafka minio mongodb mysql nats opensearch postgres rabbitmq redis)
PUBLIC_TESTS := $(PUBLIC_STORES:%=tests/stores/%/test_live.py) $(if $(filter postgres,$(PUBLIC_STORES)),tests/docker/application/test_tutorial.py)
public-images: image $(VENV)/.dev ## run the quickstart and the stores' live tests on the public images; STORE chooses; needs a Docker engine with a registry
	STRAYBIT_REQUIRE_DOCKER=1 STRAYBIT_PUBLIC_IMAGES=1 $(PYTEST) $(PUBLIC_TESTS) $(PYTEST_ARGS)

findings: $(VENV)/.dev ## repeat other findings in real stores; PYTEST_ARGS="-k NAME" picks some; run it under .ci/engine
	$(BIN)/pytest benchmarks/findings $(PYTEST_ARGS)

# The next six run the tests that tests/stages.toml gives to measurements.
remedies: image stage-remedies ## check on real stores that each remedy turns its test green; STRAYBIT_RECORD=1 records the failures anew; run it under .ci/engine

applications: image $(VENV)/.dev ## follow a value through real applications; APPLICATIONS chooses; run it under .ci/engine
	STRAYBIT_REQUIRE_DOCKER=1 STRAYBIT_APPLICATIONS='$(APPLICATIONS)' $(PYTEST) --stage applications $(PYTEST_ARGS)

clients: stage-clients ## flip a random amount between real servers and their usual clients in four languages; needs the programs in .ci/run
stage-clients: client-programs
stage-clients: export STRAYBIT_DRIVERS = $(DRIVERS)
stage-clients: export STRAYBIT_MONGOD = $(MONGOD)

systems: stage-systems ## repeat the main findings in etcd, NATS, PostgreSQL, Valkey and S3, with straybit and by hand; needs the programs in .ci/run

real-maps: image stage-real-maps ## repeat the checksum maps of Serf and Garage; run it under .ci/engine

false-alarms: image stage-false-alarms ## run disrupt on correct applications, and 100 times without a fault; also storms and backups on correct stores; run it under .ci/engine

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
