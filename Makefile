# Wavetank's commands. `make help` lists them.

CARGO ?= cargo
RUNS ?= runs
TARGET = $(or $(CARGO_TARGET_DIR),target)
# Property tests draw the same cases every time; another number draws others.
export PROPTEST_RNG_SEED ?= 1

.PHONY: help demo test documents lint fmt build engine page-test site picture dist alone bench fidelity real-memberlist real-serf real-alertmanager \
	fuzz recount exactness scale cluster-demo clean

help: ## list the commands
	@grep -E '^[a-z-]+:.*## ' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 14

demo: ## build quickly, run a built-in scenario, write a report to open
	@echo 'Building the program, quickly: about a minute the first time. (`make build` makes a faster one, in some five.)'
	@$(CARGO) build --profile demo -p wavetank-cli
	@echo 'A node crashes and another changes its metadata, among 64, with 20 seeds:'
	@$(TARGET)/demo/wavetank run first-crash --seeds 20 --out $(RUNS)/demo

build: ## build the fast program (target/release/wavetank; some five minutes)
	$(CARGO) build --release -p wavetank-cli

# Bytes: what a stranger's scenario may take of a reader's machine, for each core.
engine: ENGINE_MEMORY = 268435456
engine: ## compile the simulator for pages (page/engine.wasm.gz; needs `rustup target add wasm32-unknown-unknown`; two minutes)
	RUSTFLAGS='--remap-path-prefix=$(CURDIR)=. --remap-path-prefix=$(or $(CARGO_HOME),$(HOME)/.cargo)=cargo --remap-path-prefix=$(shell rustc --print sysroot)=rust -C link-arg=--max-memory=$(ENGINE_MEMORY)' \
	$(CARGO) rustc --profile page --target wasm32-unknown-unknown --crate-type cdylib -p wavetank-engine
	gzip -9nc $(TARGET)/wasm32-unknown-unknown/page/wavetank_engine.wasm > page/engine.wasm.gz
	@ls -l page/engine.wasm.gz

page-test: build ## the pages in a real Chromium (needs Node.js; a minute): digests, speed, keyboard, axe-core, links
	npm install --silent --no-save --prefix $(RUNS)/page-test axe-core@4
	NODE_PATH=$(abspath $(RUNS))/page-test/node_modules node page/test/test.mjs $(abspath $(TARGET))/release/wavetank $(abspath $(RUNS))/page-test

site: build ## the page, the sample report and the documentation for any web server (site/; needs Node.js)
	rm -rf site && mkdir -p site
	$(TARGET)/release/wavetank play --no-open --out site/index.html
	npm install --silent --no-save --prefix $(RUNS)/site marked@16
	NODE_PATH=$(abspath $(RUNS))/site/node_modules node page/test/site.mjs . site

picture: build ## the README's animated picture and sample report (docs/images/page.png, docs/report.html; needs Node.js and Chromium)
	$(TARGET)/release/wavetank play --no-open --out $(RUNS)/picture.html
	node page/test/picture.mjs $(RUNS)/picture.html docs/images/page.png
	$(TARGET)/release/wavetank run page/stories/cut.yaml --quiet --out $(RUNS)/sample
	cp $(RUNS)/sample/report.html docs/report.html

dist: ARCHIVE = wavetank-$(shell uname -s)-$(shell uname -m).tar.gz
dist: HOST = $(shell rustc --print host-tuple)
dist: ## pack one static program, man page, completions (dist/; five minutes)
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

alone: ## run that program in an otherwise empty root directory (Linux)
	@root=$$(mktemp -d) && trap 'rm -r "$$root"' EXIT && cp dist/wavetank/wavetank "$$root" && \
	unshare --map-root-user chroot "$$root" /wavetank run first-crash --out /demo

test: lint ## every check: format, lints, documentation, all tests
	$(CARGO) test --workspace --tests --quiet
	$(CARGO) test --workspace --doc --quiet
	$(CARGO) doc --workspace --no-deps --quiet

documents: build ## run every command of the documents, compare (BLESS=1: write) what they show
	WAVETANK=$(abspath $(TARGET)/release/wavetank) $(CARGO) test --quiet -p wavetank-cli --test documents -- --nocapture

lint: ## format and lints
	$(CARGO) fmt --all --check
	$(CARGO) clippy --workspace --all-targets --quiet -- -D warnings

fmt: ## format the code
	$(CARGO) fmt --all

fidelity: ## compare with measurements of real clusters (a quarter of an hour)
	$(CARGO) run --release --quiet -p wavetank-tests --bin fidelity

real-serf: ## real Serf agents on loopback beside their simulation (under five minutes)
	$(CARGO) run --release --quiet -p wavetank-tests --bin real_serf

real-alertmanager: ## real Alertmanagers on loopback beside their simulation (under ten minutes; needs the program)
	$(CARGO) run --release --quiet -p wavetank-tests --bin real_alertmanager

real-memberlist: ## the real library in virtual time beside its simulation (five minutes; needs Go 1.25)
	$(CARGO) run --release --quiet -p wavetank-tests --bin real_memberlist -- --seconds $(or $(SECONDS),8) \
		$(if $(CELL),--cell '$(CELL)')

bench: ## ratios against a bare loop and a peer, in one run
	$(CARGO) run --release --quiet -p wavetank-benches --bin bench

scale: ## cost, memory and spread from 100 to a million nodes, with plots (some ten minutes)
	$(CARGO) run --release --quiet -p wavetank-benches --bin scale -- --out $(RUNS)/scale

exactness: ## plain and shared means give the same histories of larger clusters, and what is too long for `make test` (an hour)
	EXACTNESS_NODES=1024,4096 $(CARGO) test --profile vopr --quiet -p wavetank-tests --test all exactness -- --nocapture
	$(CARGO) test --profile vopr --quiet -p wavetank-tests --test all -- --ignored

cluster-demo: build ## a sweep on a one-machine Slurm and with GNU parallel (Debian's packages; under five minutes)
	timeout --kill-after=20 280 tests/slurm/demo.sh $(TARGET)/release/wavetank

fuzz: ## a million inputs for the scenario parser, ten thousand hostile files each for the program (half an hour)
	$(CARGO) run --profile vopr --quiet -p wavetank-tests --bin fuzz_scenarios -- --inputs 1000000
	FUZZ_INPUTS=10000 $(CARGO) test --profile vopr --quiet -p wavetank-cli --test program hostile
	FUZZ_INPUTS=10000 $(CARGO) test --profile vopr --quiet -p wavetank-tests --lib configurations

recount: ## count all metrics of 2000 random scenarios again, from their traces alone (under ten minutes)
	$(CARGO) run --quiet -p wavetank-tests --bin recount

clean: ## remove what was built and the runs
	$(CARGO) clean
	rm -rf $(RUNS)
