# Run `make help` to list the targets.

CARGO ?= cargo
RUNS ?= runs
TARGET = $(or $(CARGO_TARGET_DIR),target)
# Property tests are deterministic. Set another seed to try different cases.
export PROPTEST_RNG_SEED ?= 1
# Integration test modules that compare with committed files, and those that `make check` runs.
GOLDEN_TESTS = bad:: schema:: reference:: the_documentation_lists_all
QUICK_TESTS = $(GOLDEN_TESTS) good:: architecture:: transitions::

.PHONY: help demo build test check bless fmt lint clean documents site engine web-test screenshot fuzz \
	fuzz-peers exactness recount verdicts causes summaries calibration tuning raft slurm-demo fidelity real-memberlist real-serf \
	real-alertmanager real-consul real-import log-causes interop bench scale dist alone

help:
	@awk -F ':.*## ' '/^##@/ { printf "%s%s:\n", n++ ? "\n" : "", substr($$0, 5) } \
		/^[a-z-]+:.*## / { printf "  %-18s %s\n", $$1, $$2 }' Makefile

##@ Everyday

demo: ## Build a quick binary, run a scenario and write a report
	@echo 'Building wavetank (1 to 2 minutes the first time)...'
	@$(CARGO) build --profile demo --no-default-features -p wavetank-cli
	@echo 'Simulating a crash and a metadata update in a 64-node cluster:'
	@$(TARGET)/demo/wavetank run first-crash --out $(RUNS)/demo

build: ## Build the optimized binary, target/release/wavetank
	$(CARGO) build --release -p wavetank-cli

test: lint ## Run the lints, tests and doc tests, as CI does
	$(CARGO) test --workspace --tests --quiet
	$(CARGO) test --workspace --doc --quiet
	$(CARGO) doc --workspace --no-deps --quiet

check: lint ## Run the lints and the fast tests
	$(CARGO) test --workspace --lib --bins --test golden --quiet
	$(CARGO) test --workspace --test all --quiet -- $(QUICK_TESTS)

bless: build ## Update all expected output after an intended change
	BLESS=1 UPDATE_EXPECT=1 $(CARGO) test --workspace --lib --quiet -- format::tests
	BLESS=1 $(CARGO) test --workspace --test golden --quiet
	BLESS=1 $(CARGO) test --workspace --lib --test all --quiet -- $(GOLDEN_TESTS)
	$(MAKE) documents BLESS=1

##@ Code

fmt: ## Format the code
	$(CARGO) fmt --all

lint: ## Check formatting and run Clippy
	$(CARGO) fmt --all --check
	$(CARGO) clippy --workspace --all-targets --quiet -- -D warnings

clean: ## Remove build output and results
	$(CARGO) clean
	rm -rf $(RUNS)

##@ Documentation and playground

documents: build ## Check the commands and plots in the docs (PAGE=name)
	WAVETANK=$(abspath $(TARGET)/release/wavetank) $(CARGO) test --quiet -p wavetank-cli --test documents -- --nocapture

site: build ## Build the docs and playground in site/ (needs mdBook)
	mdbook build
	$(TARGET)/release/wavetank play --no-open --out site/play.html

# Memory limit per worker, in bytes, so that a shared link cannot exhaust the browser's memory.
engine: ENGINE_MEMORY = 268435456
engine: ENGINE = $(TARGET)/wasm32-unknown-unknown/web/wavetank_engine
# Sorting functions by name puts the copies of a generic function next to each other, which gzip compresses much better.
# Higher optimization levels make those copies differ, so the compressed file grows.
engine: WASM_PASSES = --strip-dwarf -O1 --reorder-functions-by-name --strip-debug --strip-producers
engine: ## Rebuild the playground's engine (needs wasm32 tools)
	RUSTFLAGS='--remap-path-prefix=$(CURDIR)=. --remap-path-prefix=$(or $(CARGO_HOME),$(HOME)/.cargo)=cargo --remap-path-prefix=$(shell rustc --print sysroot)=rust -C link-arg=--max-memory=$(ENGINE_MEMORY)' \
	$(CARGO) rustc --profile web --target wasm32-unknown-unknown --crate-type cdylib -p wavetank-engine
	wasm-opt $(WASM_PASSES) $(ENGINE).wasm -o $(ENGINE).small.wasm
	zopfli --i5 -c $(ENGINE).small.wasm > web/engine.wasm.gz
	@ls -l web/engine.wasm.gz

web-test: build ## Test the playground and reports (needs Node.js, Chromium)
	npm install --silent --no-save --prefix $(RUNS)/web-test axe-core@4
	NODE_PATH=$(abspath $(RUNS))/web-test/node_modules node web/test/test.mjs $(abspath $(TARGET))/release/wavetank $(abspath $(RUNS))/web-test

screenshot: build ## Update the screenshot and sample report (needs Node.js)
	$(TARGET)/release/wavetank play --no-open --out $(RUNS)/screenshot.html
	node web/test/screenshot.mjs $(RUNS)/screenshot.html docs/images/playground.png
	$(TARGET)/release/wavetank run web/stories/partition.yaml --quiet --out $(RUNS)/sample
	cp $(RUNS)/sample/report.html docs/report.html

##@ Long-running checks

fuzz: fuzz-peers ## Fuzz the wire format, the scenario parser and the CLI (40m)
	$(CARGO) run --profile vopr --quiet -p wavetank-tests -- fuzz-scenarios --inputs 1000000
	FUZZ_INPUTS=10000 $(CARGO) test --profile vopr --quiet -p wavetank-cli --test program hostile
	FUZZ_INPUTS=10000 $(CARGO) test --profile vopr --quiet -p wavetank-tests --lib configurations

fuzz-peers: ## Send hostile messages to the library and `serve` (8m)
	PEER_INPUTS=1000000 $(CARGO) test --quiet -p wavetank-tests --test allocation hostile_peers -- --nocapture

exactness: ## Check the optimizations on large clusters (1h)
	EXACTNESS_NODES=1024,4096 $(CARGO) test --profile vopr --quiet -p wavetank-tests --test all exactness -- --nocapture
	$(CARGO) test --profile vopr --quiet -p wavetank-tests --test all -- --ignored

recount: ## Recompute random scenarios' metrics from traces (10m)
	$(CARGO) run --quiet -p wavetank-tests -- recount

verdicts: ## Check the verdicts of 5,000 random scenarios (5m)
	$(CARGO) run --profile vopr --quiet -p wavetank-tests -- verdicts --seed $(or $(SEED),1) \
		$(if $(CASE),--case $(CASE))

causes: ## Check that `explain` blames no harmless fault in 300 random scenarios (10m)
	$(CARGO) test --profile vopr --quiet -p wavetank-tests --test all a_harmless_fault_is_not -- --ignored --nocapture

summaries: ## Check the summaries of 200 random scenarios (1m)
	SUMMARY_CASES=200 $(CARGO) test --quiet -p wavetank-tests --test all summary::

calibration: ## Check confidence intervals against large samples (3m)
	$(CARGO) run --quiet --release -p wavetank-tests -- calibration

tuning: ## Check the advice of `tune` under random faults (13m)
	$(CARGO) run --quiet --release -p wavetank-tests -- tuning

raft: ## Check Raft's safety and liveness in 10,000 random scenarios (4m)
	RAFT_CASES=10000 $(CARGO) test --profile vopr --quiet -p wavetank-tests --test all raft_is_safe
	RAFT_CASES=10000 $(CARGO) test --profile vopr --quiet -p wavetank-applications --test raft

slurm-demo: build ## Run a sharded sweep with Slurm and GNU parallel (5m)
	timeout --kill-after=20 280 tests/slurm/demo.sh $(TARGET)/release/wavetank

##@ Comparisons with real software (all but fidelity need it installed)

fidelity: ## Compare with measurements of real clusters (30m)
	$(CARGO) run --release --quiet -p wavetank-tests -- fidelity

real-memberlist: ## Compare with the real memberlist (5m; needs Go 1.25)
	$(CARGO) run --release --quiet -p wavetank-tests -- real-memberlist --seconds $(or $(SECONDS),8) \
		$(if $(CELL),--cell '$(CELL)')

real-serf: ## Compare with real Serf agents (5m)
	$(CARGO) run --release --quiet -p wavetank-tests -- real-serf

real-alertmanager: ## Compare with real Alertmanagers (10m)
	$(CARGO) run --release --quiet -p wavetank-tests -- real-alertmanager

log-causes: ## Check the causes in the logs of 500 simulated incidents (1m)
	LOG_CASES=500 $(CARGO) test --release -p wavetank-logs --test logs -- --nocapture simulated::

real-consul: ## Compare with real Consul servers (3m)
	$(CARGO) run --release --quiet -p wavetank-tests -- real-consul

real-import: build ## Import real Consul clusters with known packet loss (10m)
	tests/import/real.sh $(TARGET)/release/wavetank $(RUNS)/real-import

interop: build ## Join real Serf and Consul agents to simulations (5m)
	$(CARGO) build --release --quiet -p wavetank-protocol --example agent
	$(CARGO) run --quiet -p wavetank-tests -- interop $(TARGET)/release $(CASE)

##@ Benchmarks

bench: ## Benchmark against a bare event loop and foca
	$(CARGO) run --profile bench --quiet -p wavetank-benches --bin bench

scale: ## Measure time and memory up to 1,000,000 nodes (10m)
	$(CARGO) run --profile bench --quiet -p wavetank-benches --bin scale -- --out $(RUNS)/scale

##@ Packaging

dist: ARCHIVE = wavetank-$(shell uname -s)-$(shell uname -m).tar.gz
dist: HOST = $(shell rustc --print host-tuple)
dist: ## Package a static binary and its man page in dist/
	RUSTFLAGS='-C target-feature=+crt-static' $(CARGO) build --profile dist --target $(HOST) -p wavetank-cli
	rm -rf dist
	mkdir -p dist/wavetank
	cp $(TARGET)/$(HOST)/dist/wavetank LICENSE-APACHE LICENSE-MIT dist/wavetank
	cd dist/wavetank && ./wavetank man > wavetank.1
	cd dist/wavetank && ./wavetank completions bash > wavetank.bash
	cd dist/wavetank && ./wavetank completions fish > wavetank.fish
	cd dist/wavetank && ./wavetank completions zsh > _wavetank
	tar -czf dist/$(ARCHIVE) -C dist wavetank
	cd dist && $(or $(shell command -v sha256sum),shasum -a 256) $(ARCHIVE) > $(ARCHIVE).sha256
	@ls -l dist

alone: ## Run the packaged binary in an empty root directory (Linux)
	@root=$$(mktemp -d) && trap 'rm -r "$$root"' EXIT && cp dist/wavetank/wavetank "$$root" && \
	unshare --map-root-user chroot "$$root" /wavetank run first-crash --out /demo
