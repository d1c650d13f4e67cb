# Each target installs its own dependencies. `make help` lists the targets.
SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := build
.PHONY: deps build quick unit e2e test-python test test-all check release-check test-slow test-fresh soak sim demo bench screenshot lint docs site package clean help

MINUTES ?= 60
SEED ?= 1
# Simulated seconds.
LENGTH ?= 60
BIN ?= $(MILLRACE_BIN)
# $(call release,TARGET...) builds these targets of Package.swift and their dependencies, and nothing else.
release = MILLRACE_ONLY=$$(tr ' ' , <<<'$(1)') .ci/build -c release
# The demo and the tests use the quick build, unless RELEASE=1.
OPTIMIZED = $(filter-out 0,$(RELEASE))
BUILT = $(if $(OPTIMIZED),.build/release,.build/quick/release)
selected = $(if $(OPTIMIZED),$(release),MILLRACE_ONLY=$$(tr ' ' , <<<'$(1)') .ci/build --quick)
PROGRAMS = millrace millrace-sql millrace-registry millrace-simulate
TEST_OPTIONS = $(if $(OPTIMIZED),--release) $(if $(SERIAL),--serial) $(if $(RECORD),--record) $(if $(F),--filter '$(value F)')

help: ## List the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed 's/:.*##/\t/' | expand -t 15

deps: ## Install the Debian and Python packages of make test-all
	@.ci/deps

build: ## Build the optimized executables and the example jobs in .build/release
	@.ci/deps build
	$(call release,$(PROGRAMS) Examples/)

quick: ## Build the same and the tests' jobs without the optimizer, in .build/quick/release: make quick [ONLY=target,...]
	@.ci/deps build
	@$(call selected,$(or $(ONLY),$(PROGRAMS) Examples/ PoolTestJob ConnectorTestJob StateBench))

unit: ## Build and run one Swift suite in debug mode: make unit T=StorageTests [F=filter] [BIN=directory]
	@.ci/deps build
	@$(if $(BIN),MILLRACE_BIN='$(abspath $(BIN))') .ci/unit '$(T)' '$(value F)'

e2e: ## Run end-to-end tests against built executables: make e2e F=name [RELEASE=1] [BIN=directory]
	@.ci/deps test
	@MILLRACE_BIN='$(abspath $(or $(BIN),$(BUILT)))' exec python3 -I Tests/EndToEnd/harness/supervise.py \
		.venv/test/bin/python -m pytest --install -v --tb=short \
		$(if $(F),$(if $(findstring ::,$(value F)),Tests/EndToEnd/,-k )'$(subst ','\'',$(value F))')

test-python: ## Test the embedded Python package from its sources, without a build: make test-python [F=name]
	@.ci/deps demo
	@.venv/spark/bin/pytest -q --tb=short Tests/Python $(if $(F),-k '$(value F)')

test: ## Run the static checks and the core of the tests, or whole areas: make test [AREA=name,...] [F=name] [RELEASE=1]
	@.ci/deps python
	@.ci/test $(if $(AREA),--area '$(AREA)') $(TEST_OPTIONS)

test-all: ## Run the core and every area
	@.ci/deps python
	@.ci/test --area all $(TEST_OPTIONS)

check: package ## Build the packages, and run the core and the areas of a finished change on them: make check AREA=name,...
	@.ci/test --check $(if $(AREA),--area '$(AREA)') $(TEST_OPTIONS)

release-check: ## Run every test once and list the failures, or continue that: make release-check [FAILED=1] [RESTART=1]
	@.ci/deps python
	@exec .ci/release-check $(if $(filter-out 0,$(FAILED)),--failed) $(if $(filter-out 0,$(RESTART)),--restart)

test-slow: ## Run the long fixed cases on the optimized build: make test-slow [AREA=name,...] [F=name]
	@.ci/deps python
	@.ci/test --slow $(if $(AREA),--area '$(AREA)') $(TEST_OPTIONS)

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

demo: ## Watch a PySpark job's live dashboard on a local cluster while a node and a worker are killed: make demo [RELEASE=1]
	@.ci/deps build
	@.ci/deps demo & $(call selected,millrace millrace-sql); wait $$!
	@MILLRACE=$${MILLRACE:-$(BUILT)/millrace} deploy/demo/run

# MINUTES is passed on only if the user sets it; its default belongs to the soak.
BENCH_OPTIONS = $(if $(ONLY),--only $(ONLY)) $(if $(BASELINE),--baseline $(BASELINE)) $(if $(SPARK),--spark $(SPARK)) \
    $(if $(FLINK),--flink $(FLINK)) $(if $(INPUT),--input $(INPUT)) $(if $(EVENTS),--events $(EVENTS)) \
    $(if $(filter-out file undefined,$(origin MINUTES)),--minutes $(MINUTES)) $(ARGS)

bench: ## Run a benchmark suite: make bench [SUITE=broker] [ONLY=workload,...] [ARGS=--help]; SUITE=list lists them
	@Benchmarks/run $(or $(SUITE),broker) $(BENCH_OPTIONS)

screenshot: ## Regenerate the README's screenshot, docs/images/dashboard.png
	@.ci/deps build browser
	$(call release,millrace millrace-sql)
	@.venv/test/bin/python deploy/demo/screenshot

lint: ## Run swift format, ruff, shellcheck and mypy on files not in .ci/lint-exempt.txt, and the code rules
	@.ci/deps lint
	@.ci/lint
	@.venv/lint/bin/pytest -q Tests/Tidy

docs: ## Regenerate the generated pages in docs/reference/
	@mkdir -p .build
	for name in features log_codes metrics permissions pyspark_functions settings swift_api; do \
	  python3 .ci/reference/$$name.py > .build/page.md && mv .build/page.md docs/reference/$$(echo $$name | tr _ -).md || exit; \
	done
	@.ci/deps build
	$(call selected,millrace millrace-sql)
	$(BUILT)/millrace docs --dir docs/reference
	python3 .ci/reference/sql_functions.py > .build/outline.md
	$(BUILT)/millrace-sql function-reference .build/outline.md > .build/page.md
	mv .build/page.md docs/reference/sql-functions.md
	$(BUILT)/millrace-sql option-reference > .build/page.md
	python3 .ci/reference/connector_options.py >> .build/page.md
	mv .build/page.md docs/reference/connector-options.md

site: ## Build the manual as a static site with search in .build/site/
	@.ci/deps site
	@deploy/site

package: ## Build a Debian package, a tar archive and a Python wheel in .build/package/
	@.ci/deps package
	@# The build gets a new version, because packages also contain files that are not compiled.
	@rm -f .build/plugins/outputs/*/millrace/*/VersionPlugin/BuildCommit.swift
	$(call release,$(PROGRAMS))
	@deploy/package

clean: ## Remove .build; keep the Python environments in .venv
	rm -rf .build
