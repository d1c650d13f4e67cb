# Each target installs its own dependencies. `make help` lists the targets.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build
.PHONY: deps build unit e2e test test-slow soak sim demo bench bench-stream bench-connectors bench-console bench-analytics bench-security bench-connections bench-changes bench-sql screenshot lint docs package clean help

MINUTES ?= 60
SEED ?= 1
# Simulated seconds.
LENGTH ?= 60
PART ?= 1/1
BIN ?= $(MILLRACE_BIN)
# $(call release,TARGET...) builds these targets of Package.swift and their dependencies, and nothing else.
release = MILLRACE_ONLY=$$(tr ' ' , <<<'$(1)') swift build -c release
TEST_OPTIONS = $(if $(SERIAL),--serial) $(if $(RECORD),--record) $(if $(F),--filter '$(value F)')

help: ## List the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 14

deps: ## Install the Debian and Python packages for all targets
	@.ci/deps

build: ## Build millrace, millrace-sql and the example jobs in .build/release
	@.ci/deps build
	$(call release,millrace millrace-sql Examples/)

unit: ## Build and run one Swift suite in debug mode: make unit T=StorageTests [F=filter] [BIN=directory]
	@.ci/deps build
	@$(if $(BIN),MILLRACE_BIN='$(abspath $(BIN))') .ci/unit '$(T)' '$(value F)'

e2e: deps ## Run end-to-end tests against built executables: make e2e F=name [BIN=.build/debug]
	@$(if $(BIN),MILLRACE_BIN='$(abspath $(BIN))') .venv/clients/bin/pytest -v --tb=short $(if $(F),-k '$(value F)')

test: ## Run the static checks, build, and run the tests: make test [F=name] [SERIAL=1]
	@.ci/test $(TEST_OPTIONS)

test-slow: ## Run the fixed cases that do not fit into make test: make test-slow [PART=1/4]
	@.ci/test --slow '$(PART)' $(TEST_OPTIONS)

soak: ## Run the seeded fault and fuzz loops: make soak MINUTES=60
	@.ci/test --soak '$(MINUTES)' $(TEST_OPTIONS)

sim: ## Simulate a cluster in virtual time: make sim SEED=7 LENGTH=60
	@.ci/deps build
	$(call release,millrace)
	.build/release/millrace simulate --seed $(SEED) --seconds $(LENGTH)

demo: ## Watch a job's live dashboard on a local cluster while a node and a worker are killed
	@.ci/deps build
	.ci/deps demo & $(call release,millrace RoutesByWeek); wait $$!
	@deploy/demo/run

bench: deps ## Benchmark the broker against a minimal C server: make bench [ONLY=tiny,...] [BASELINE=binary]
	swift build -c release --product millrace
	@Benchmarks/run $(if $(ONLY),--cells $(ONLY)) $(if $(BASELINE),--beside $(BASELINE))

bench-stream: deps ## Benchmark streaming jobs: make bench-stream [ONLY=words,...] [INPUT=file] [SPARK=python] [FLINK=python]
	for product in millrace WordCount EventWindows OperatorCosts AdAttribution UserSessions; do \
	    swift build -c release --product $$product; \
	done
	@Benchmarks/stream $(if $(ONLY),--only $(ONLY)) $(if $(INPUT),--input $(INPUT)) $(if $(SPARK),--spark $(SPARK)) $(if $(FLINK),--flink $(FLINK))

bench-connectors: deps ## Benchmark sources and sinks: make bench-connectors [SPARK=python] [ONLY=parquet,...]
	for product in millrace ConnectorBench; do swift build -c release --product $$product; done
	@Benchmarks/connectors $(if $(SPARK),--spark $(SPARK)) $(if $(ONLY),--only $(ONLY))

bench-console: deps ## Benchmark the web console: make bench-console [ONLY=latency,...] [MINUTES=5]
	swift build -c release --product millrace
	@Benchmarks/console $(if $(filter-out file,$(origin MINUTES)),--minutes $(MINUTES)) $(if $(ONLY),--only $(ONLY))

bench-security: ## Benchmark authentication, ACLs and quotas: make bench-security [BASELINE=binary] [ONLY=cpu,...]
	swift build -c release --product millrace
	@Benchmarks/security $(if $(BASELINE),--baseline $(BASELINE)) $(if $(ONLY),--only $(ONLY))

bench-connections: ## Benchmark 1,000 and 10,000 client connections: make bench-connections [ONLY=plaintext|tls]
	swift build -c release --product millrace
	@Benchmarks/connections $(if $(ONLY),--only $(ONLY))

bench-changes: ## Benchmark moves, rolling restarts and rebalance plans: make bench-changes [ONLY=move,...]
	swift build -c release --product millrace
	@Benchmarks/changes $(if $(ONLY),--only $(ONLY))

bench-sql: deps ## Benchmark SQL: make bench-sql [FLINK=python] [EVENTS=2000000] [ONLY=queries,...]
	for product in millrace millrace-sql; do swift build -c release --product $$product; done
	@Benchmarks/sql $(if $(FLINK),--flink $(FLINK)) $(if $(EVENTS),--events $(EVENTS)) $(if $(ONLY),--only $(ONLY))

bench-analytics: deps ## Benchmark learning and graphs: make bench-analytics [ONLY=kmeans,pagerank,...]
	for product in LearningBench GraphBench; do swift build -c release --product $$product; done
	@Benchmarks/analytics $(if $(ONLY),--only $(ONLY))

screenshot: deps ## Regenerate the README's screenshot, docs/images/dashboard.png
	$(call release,millrace RoutesByWeek)
	@.venv/browser/bin/python deploy/demo/screenshot

lint: ## Run swift format, ruff, shellcheck and mypy on files not in .ci/lint-exempt.txt, and the code rules
	@.ci/deps lint
	@.ci/lint
	@.venv/lint/bin/pytest -q Tests/Tidy

docs: ## Regenerate the generated pages in docs/reference/
	@.ci/deps build
	$(call release,millrace)
	.build/release/millrace docs --dir docs/reference

package: ## Build a Debian package and a tar archive in .build/package/
	@.ci/deps build
	$(call release,millrace millrace-sql)
	@deploy/package

clean: ## Remove .build; keep the Python environments in .venv
	rm -rf .build
