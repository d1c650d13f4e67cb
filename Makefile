# Each target installs its own dependencies. `make help` lists the targets.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build
.PHONY: deps build unit e2e test-python test test-slow test-fresh soak sim demo bench bench-stream bench-connectors bench-console bench-analytics bench-security bench-connections bench-changes bench-sql screenshot lint docs site package clean help

MINUTES ?= 60
SEED ?= 1
# Simulated seconds.
LENGTH ?= 60
PART ?= 1/1
BIN ?= $(MILLRACE_BIN)
# $(call release,TARGET...) builds these targets of Package.swift and their dependencies, and nothing else.
release = MILLRACE_ONLY=$$(tr ' ' , <<<'$(1)') .ci/build -c release
TEST_OPTIONS = $(if $(SERIAL),--serial) $(if $(RECORD),--record) $(if $(F),--filter '$(value F)')

help: ## List the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 14

deps: ## Install the Debian and Python packages for all targets
	@.ci/deps

build: ## Build millrace, millrace-sql, millrace-registry and the example jobs in .build/release
	@.ci/deps build
	$(call release,millrace millrace-sql millrace-registry millrace-simulate Examples/)

unit: ## Build and run one Swift suite in debug mode: make unit T=StorageTests [F=filter] [BIN=directory]
	@.ci/deps build
	@$(if $(BIN),MILLRACE_BIN='$(abspath $(BIN))') .ci/unit '$(T)' '$(value F)'

e2e: deps ## Run end-to-end tests against built executables: make e2e F=name [BIN=.build/debug]
	@$(if $(BIN),MILLRACE_BIN='$(abspath $(BIN))') exec python3 -I Tests/EndToEnd/harness/supervise.py \
		.venv/test/bin/python -m pytest -v --tb=short \
		$(if $(F),$(if $(findstring ::,$(value F)),Tests/EndToEnd/,-k )'$(subst ','\'',$(value F))')

test-python: ## Test the embedded Python package from its sources, without a build: make test-python [F=name]
	@.ci/deps demo
	@.venv/spark/bin/pytest -q --tb=short Tests/Python $(if $(F),-k '$(value F)')

test: ## Run the static checks, build, and run the tests: make test [F=name] [SERIAL=1]
	@.ci/deps python
	@.ci/test $(TEST_OPTIONS)

test-slow: ## Run the fixed cases that do not fit into make test: make test-slow [PART=1/4]
	@.ci/deps portable
	@.ci/deps pyspark
	@.ci/deps servers
	@.ci/test --slow '$(PART)' $(TEST_OPTIONS)

test-fresh: ## Run the README's commands in a new Debian system: make test-fresh [F=name] [KEEP=1] [STEPS=demo,...] [COLD=1]
	@.ci/deps fresh
	@exec .ci/test-fresh $(if $(F),--filter '$(value F)') $(if $(KEEP),--keep) $(if $(STEPS),--steps '$(STEPS)') \
		$(if $(COLD),--cold) $(if $(DIR),--dir '$(DIR)')

soak: ## Run the seeded fault and fuzz loops: make soak MINUTES=60
	@.ci/deps python
	@.ci/test --soak '$(MINUTES)' $(TEST_OPTIONS)

sim: ## Simulate a cluster in virtual time: make sim SEED=7 LENGTH=60
	@.ci/deps build
	$(call release,millrace millrace-simulate)
	.build/release/millrace simulate --seed $(SEED) --seconds $(LENGTH)

demo: ## Watch a PySpark job's live dashboard on a local cluster while a node and a worker are killed
	@.ci/deps build
	.ci/deps demo & $(call release,millrace millrace-sql); wait $$!
	@deploy/demo/run

BENCH_ALIASES := bench-stream bench-connectors bench-console bench-analytics bench-security bench-connections bench-changes bench-sql
# MINUTES is passed on only if the user sets it; its default belongs to the soak.
BENCH_OPTIONS = $(if $(ONLY),--only $(ONLY)) $(if $(BASELINE),--baseline $(BASELINE)) $(if $(SPARK),--spark $(SPARK)) \
    $(if $(FLINK),--flink $(FLINK)) $(if $(INPUT),--input $(INPUT)) $(if $(EVENTS),--events $(EVENTS)) \
    $(if $(filter-out file undefined,$(origin MINUTES)),--minutes $(MINUTES)) $(ARGS)

bench: ## Run a benchmark suite: make bench [SUITE=broker] [ONLY=workload,...] [ARGS=--help]; SUITE=list lists them
	@Benchmarks/run $(or $(SUITE),broker) $(BENCH_OPTIONS)

$(BENCH_ALIASES):
	@Benchmarks/run $(@:bench-%=%) $(BENCH_OPTIONS)

screenshot: deps ## Regenerate the README's screenshot, docs/images/dashboard.png
	$(call release,millrace millrace-sql)
	@.venv/test/bin/python deploy/demo/screenshot

lint: ## Run swift format, ruff, shellcheck and mypy on files not in .ci/lint-exempt.txt, and the code rules
	@.ci/deps lint
	@.ci/lint
	@.venv/lint/bin/pytest -q Tests/Tidy

docs: ## Regenerate the generated pages in docs/reference/ and the tables of SQL functions
	@.ci/deps build
	$(call release,millrace millrace-sql)
	.build/release/millrace docs --dir docs/reference
	.build/release/millrace-sql function-reference docs/reference/sql-functions.md > .build/functions.md
	mv .build/functions.md docs/reference/sql-functions.md
	.build/release/millrace-sql option-reference > docs/reference/connector-options.md
	python3 .ci/feature_table.py > docs/start/features.md

site: ## Build the manual as a static site with search in .build/site/
	@.ci/deps site
	@deploy/site

package: ## Build a Debian package, a tar archive and a Python wheel in .build/package/
	@.ci/deps package
	@touch Sources/Tools/CLI # gives the build a new version, because packages also contain files that are not compiled
	$(call release,millrace millrace-sql millrace-registry millrace-simulate)
	@deploy/package

clean: ## Remove .build; keep the Python environments in .venv
	rm -rf .build
