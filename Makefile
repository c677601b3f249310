# Builds, tests, measures and shows everything. `make help` lists the targets.
#
#   PKGS=…     the packages of test, test-quick and cover (./...)
#   ARGS=…     further arguments of demo, scripts, matrix, mutants and the benchmarks;
#              flags of go test for contract and interop
#   COUNT=…    how often test-virtual runs each test (50)
#   SECONDS=…  how long simulate, soak and each test of fuzz run, and, if given, each run of
#              bench-cluster
#   TOPOLOGY=… the servers of soak: single, sentinel or cluster
#   SEED=…     repeats the faults of a run of soak, or the input of random and spring
#   REPLICAS=… how many replicas must have each lock of Go in soak; default: as in Redisson
#   PLANNED=1  the servers of soak get planned work alone, after which no overlap is excused
#   SERVERS=…  the releases of maintenance (7.0.15,8.8.0,valkey-9.1.0)
#   PROCEDURES=… a regular expression for those of maintenance; ARGS=-redisson measures Redisson
#   PAIRS=…    how often endurance takes and releases a lock (10000000)
#   HOLDS=…    how many locks bench-cluster holds (100000)
#   VERSION=…  the version that release makes, or that upgrade records, such as v0.1.0

SHELL := bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.SUFFIXES:
.NOTPARALLEL:

PKGS ?= ./...
ARGS ?=
COUNT ?= 50
SECONDS ?= 30
TOPOLOGY ?= single
SEED ?=
REPLICAS ?=
PAIRS ?= 10000000
# Only from the command line: many environments have a VERSION of their own.
VERSION :=

# Modules of their own, so that users of the locks alone do not get what these depend on. The one in
# internal/testkit needs Docker, so make test leaves it out.
MODULES := $(patsubst %/go.mod,%,$(shell git ls-files bench/go.mod 'observe/*/go.mod' 'adapters/*/go.mod' \
	test/thirdparty/go.mod 'examples/*/go.mod'))
BUILD := .build
EVERYTHING := $(filter ./...,$(PKGS))

# Four packages at a time: tests on real servers mostly wait, and those on the virtual clock use the
# processors meanwhile. No cached results: the cache does not know about servers. Vetting is a step
# of its own. The timeout is six times what the slowest package takes on two busy cores.
NORACE := -count=1 -p 4 -timeout 30m -vet=off -tags extras
TESTFLAGS := -race $(NORACE)

# By default each program with the race detector sleeps for a second at its end, also each one that
# a test starts.
export GORACE ?= atexit_sleep_ms=0

# The race detector makes the interpreter of Lua and SQLite several times slower to compile and to
# run. Neither is code of ours. In GOFLAGS, so that the tests, vet and the linter share one build.
ifeq ($(MAKELEVEL),0)
export GOFLAGS := $(shell go env GOFLAGS 2>/dev/null) \
	-gcflags=github.com/yuin/gopher-lua/...=-race=false -gcflags=modernc.org/...=-race=false
endif

# $(call tested,FOLDER,RECORD,ARGUMENTS) runs go test in FOLDER, writes .build/RECORD.json, and runs
# testaudit on it, even if tests have failed. So the output ends with what failed and why.
tested = mkdir -p $(BUILD); status=0; record=$(abspath $(BUILD))/$(2).json; rm -f $$record; \
	go -C $(1) tool -modfile=$(abspath tools/go.mod) gotestsum --format pkgname \
		--format-hide-empty-pkg --jsonfile $$record -- $(3) || status=$$?; \
	go -C tools run ./testaudit $$record || status=$$?; \
	[ $$status = 0 ] || exit $$status

.PHONY: help setup bench-page test contract contract-docker other-servers check check-gofmt check-tidy check-comments \
	check-vet check-contract check-lua test-tools test-modules test-views test-virtual tool-views tool-scan api pins docs lint fmt cover demo example scripts \
	interop matrix maintenance soak endurance simulate mutants mutants-check fuzz bench bench-quick bench-guard bench-cluster bench-fleet \
	api-record release spring upgrade linter lint-go build-race test-root test-fleets test-all test-quick test-long random

# The groups of make help. All other targets are long runs.
DAILY := help setup test test-quick check lint fmt cover demo example scripts docs api mutants-check tool-views
FOR_RELEASE := release test-long api-record upgrade pins matrix bench bench-fleet bench-cluster bench-page
DESCRIBED = $(shell sed -n 's/^\([a-z-]*\):.* [\#][\#] .*/\1/p' Makefile)
group = printf '%s:\n' '$(1)'; awk -F ':.*\#\# ' 'NF > 1 && index(" $(2) ", " " $$1 " ") { printf "  %-15s %s\n", $$1, $$2 }' Makefile

help: ## list the targets
	@$(call group,Daily,$(DAILY))
	@$(call group,Long,$(filter-out $(DAILY) $(FOR_RELEASE),$(DESCRIBED)))
	@$(call group,Release,$(FOR_RELEASE))

setup: ## check what building and testing needs; install what is missing (as root on Debian)
	@scripts/setup.sh

# Property tests get the same input each time; make random draws another. The compiler, the linker
# and the tests collect their garbage less often, as long as they stay small.
test test-quick test-long: export RAPID_SEED ?= 1
test test-quick test-long test-virtual contract interop mutants: export GOGC ?= 300
test test-quick test-long test-virtual contract interop mutants: export GOMEMLIMIT ?= 1GiB
test example: export MAVEN_OPTS ?= -XX:+UseSerialGC -XX:TieredStopAtLevel=1
test: $(if $(EVERYTHING),setup check example test-all,test-root) ## the quick checks and the main suite; takes minutes; with PKGS=./rlock/... those tests alone

# Go commands that run side by side would each compile the packages that they share.
build-race:
	@go list -race -export -deps ./... >/dev/null

test-all: build-race
	@scripts/side-by-side.sh test-root test-fleets test-tools test-modules test-views

# Under -short, a test skips where it would start a real server, a JVM or a build. The packages that
# are left out have little else, or have a target of their own.
QUICK = $$(go list ./... | grep -vE '/redlatch/(cmd|interop|test/(docs|maintenance|sim|soak|upgrade))(/|$$)')
test-quick: ## the library's tests that need only Go; one to two minutes
	@go test -short $(NORACE) $(if $(EVERYTHING),$(QUICK),$(PKGS))

# The longest packages begin first, or one of them would run alone in the end.
test-root:
	@$(call tested,.,test,$(TESTFLAGS) $(if $(EVERYTHING),./interop ./cmd/redlatch $$(go list ./... | grep -vxF "$$(go list $(WITHOUT_RACE))"),$(PKGS)))

# The race detector makes these several times slower. The fleets and the simulation repeat calls
# that it sees in other tests, and the others test Lua and text.
WITHOUT_RACE := ./test/turns ./test/sim ./lua ./test/docs
test-fleets:
	@$(call tested,.,fleets,$(NORACE) $(WITHOUT_RACE))

test-long: export REDLATCH_LONG = 1
test-long: ## what make test shortens, at its full size and all with the race detector
	@scripts/setup.sh go cc redis
	@$(call tested,.,long,$(TESTFLAGS) $(filter-out ./test/docs,$(WITHOUT_RACE)) $$(scripts/packages-with.sh 'size[.]Of'))
	@$(call tested,test/thirdparty,long-miniredis,$(TESTFLAGS) ./miniredis)

random: ## run the tests that draw their input with a new seed, or with SEED=n
	@scripts/setup.sh go cc redis java maven
	@seed=$(or $(SEED),$$((RANDOM * 32768 + RANDOM + 1))); echo "random: SEED=$$seed repeats this input"; \
	export REDLATCH_SEED=$$seed RAPID_SEED=$$seed; \
	$(call tested,.,random,$(TESTFLAGS) $$(scripts/packages-with.sh 'rapid[.]Check|seed[.]Of'))

# The folders, in all modules, with tests on the virtual clock. Such a test can still fail by chance,
# since the order of goroutines differs from run to run. make simulate repeats test/sim.
VIRTUAL = $(sort $(dir $(shell git grep -lE 'synctest[.]Test|fixture[.](Virtual|EachFault)|locktest[.]Run' -- '*_test.go' \
	':!test/sim' ':!test/servers' ':!test/thirdparty' ':!internal/testkit/container')))
test-virtual: ## repeat the tests that need no server COUNT=n times; ARGS=folder for one package
	@status=0; for folder in $(or $(ARGS),$(VIRTUAL)); do \
		go -C $$folder test -short -vet=off -count=$(COUNT) -timeout 3h . || status=1; \
	done; exit $$status

# The promises about time run on the real clock here. With the race detector and four packages at
# a time, the tests take the processors from each other, and miss their bounds.
contract: ## test every kind of lock on every topology; make test runs some of these
	@scripts/setup.sh go cc redis postgres
	@$(call tested,test/thirdparty,postgres,-count=1 -tags contract ./postgres)
	@$(call tested,.,contract,$(NORACE) -p 2 -timeout 60m -tags contract -run Contract $(ARGS) \
		./rlock ./fairlock ./rwlock ./fencedlock ./multilock ./embedded)

contract-docker: ## the same on a Redis in a container; needs Docker; REDLATCH_TEST_IMAGE=… for another image
	@go -C internal/testkit/container test -race -count=1 -timeout 60m $(ARGS) .

other-servers: export REDLATCH_KVROCKS = $(abspath $(BUILD))/other-servers/bin/kvrocks
other-servers: export REDLATCH_LUA54 = $(abspath $(BUILD))/other-servers/bin/lua
other-servers: ## the contract on Kvrocks, and every script under Lua 5.4
	@scripts/setup.sh go redis conda
	@[ -x "$$REDLATCH_KVROCKS" ] || "$$(command -v micromamba || command -v mamba || command -v conda)" create --yes --quiet \
		--prefix $(abspath $(BUILD))/other-servers --override-channels --channel conda-forge kvrocks=2.14 lua=5.4
	@go test -count=1 -p 1 -vet=off -timeout 60m -tags servers $(ARGS) ./test/servers ./lua

check: check-gofmt check-tidy check-comments check-vet check-lua ## the quick checks: gofmt, go mod tidy, width of comments, go vet, luacheck

check-gofmt:
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then \
		printf 'not formatted, run "make fmt":\n%s\n' "$$unformatted" >&2; exit 1; fi

# go mod tidy -diff fails when there is a difference, and prints it.
check-tidy:
	@go mod tidy -diff
	@go -C tools mod tidy -diff
	@for module in $(MODULES) internal/testkit/container; do go -C $$module mod tidy -diff; done

check-comments:
	@scripts/comment-width.sh

# With -race, so that the packages compiled for vetting are those that the tests use. With the tags,
# so that the files behind them are compiled at all. The module that needs Docker is left to the
# linter, which also vets: no test uses its many dependencies.
check-vet: check-contract
	@go vet -race -tags interop,contract,downloads,simulation,spring,upgrade,maintenance,servers ./...
	@go -C tools vet ./...
	@for module in $(MODULES); do go -C $$module vet -race ./...; done

check-contract:
	@go vet -race -tags contract ./internal/testkit/locktest
	@go -C test/thirdparty vet -race -tags contract ./postgres

# luacheck gets the scripts as they are sent, with their fragments; then those that the catalog makes
# of others. The test is the rule for managed
# clusters, which want each key and command as a literal.
check-lua:
	@scripts/setup.sh luacheck
	@rm -rf $(BUILD)/lua && mkdir -p $(BUILD)/lua
	@go build -o $(BUILD)/redlatch ./cmd/redlatch
	@for file in lua/*.lua; do $(BUILD)/redlatch scripts --source "$$(basename $$file .lua)" > $(BUILD)/$$file; done
	@luacheck --quiet --no-color $(BUILD)/lua
	@for name in $$($(BUILD)/redlatch scripts | awk 'NR > 1 { print $$1 }'); do \
		[ -f lua/$$name.lua ] || $(BUILD)/redlatch scripts --source $$name > $(BUILD)/lua/made_$$name.lua; done
	@luacheck --quiet --no-color --no-max-line-length --no-redefined $(BUILD)/lua/made_*.lua --ignore 211/gone
	@go test -vet=off -run KeysMustBeLiterals ./lua

test-tools:
	@$(call tested,tools,tools,$(NORACE) ./...)

test-modules:
	@scripts/setup.sh go cc redis prometheus
	@for module in $(MODULES); do $(call tested,$$module,$${module//\//-},$(TESTFLAGS) ./...); done

linter:
	@scripts/lint.sh install

lint-go:
	@scripts/setup.sh go cc
	@scripts/lint.sh run

lint: check lint-go ## the quick checks, golangci-lint and govulncheck; the first run takes minutes
	@scripts/vulncheck.sh

fmt: ## format the Go code, and group its imports
	@scripts/lint.sh fmt

cover: ## measure the coverage; details in .build/cover.html
	@mkdir -p $(BUILD)
	@go test $(TESTFLAGS) -coverpkg=./... -coverprofile=$(BUILD)/cover.out $(PKGS)
	@go tool cover -html=$(BUILD)/cover.out -o $(BUILD)/cover.html
	@go tool cover -func=$(BUILD)/cover.out | tail -n 1

demo: ## show workers that use one lock; ARGS=--java adds a JVM
	@go run ./cmd/redlatch demo $(ARGS)

tool-views: ## run the tool on some locks, and write what it shows into docs/tool.md
	@scripts/setup.sh go redis tmux
	@scripts/tool-views.sh --write

test-views:
	@scripts/setup.sh go redis tmux
	@scripts/tool-views.sh

tool-scan: ## find 10 000 locks among 1 000 000 keys, and show what that costs the server
	@scripts/setup.sh go redis
	@REDLATCH_KEYS=1000000 go test -count=1 -v -run ManyKeys ./cmd/redlatch

api: ## fail if a name, flag or exit code of a release is gone or has changed
	@go -C tools run ./api

api-record: ## for a release: add what is new to the files in api; it never removes a line
	@go -C tools run ./api -record

upgrade: ## test a program built on each release beside one built on the working tree; VERSION=… also records that
	@scripts/setup.sh go redis
	@go test -count=1 -timeout 30m -tags upgrade -run ReleaseAndWorkingTree $(ARGS) ./test/upgrade -record="$${VERSION:-}"

release: ## record, commit and tag VERSION=v0.1.0 in all modules; pushes nothing
	@scripts/release.sh "$${VERSION:-}"

pins: ## make the modules in observe and adapters require the core of HEAD; commit the result
	@scripts/pins.sh

docs: ## build the documentation as a web site in .build/site
	@scripts/setup.sh site
	@scripts/site.sh

example: ## run a Go service and a Java service on one lock; the other examples run in make test
	@scripts/setup.sh go redis java maven
	@examples/java/run.sh

scripts: ## list the Lua scripts that Redlatch runs on the server
	@go run ./cmd/redlatch scripts $(ARGS)

interop: ## test Go and a real Redisson on one Redis, on a cluster and with Sentinel
	@scripts/setup.sh go cc redis java maven
	@$(call tested,.,interop,$(TESTFLAGS) -timeout 90m -tags interop $(ARGS) ./interop/...)

spring: ## compare the reading of files with Spring Boot 2.7 to 4.1; ARGS="-services n" for each release
	@scripts/setup.sh go java maven
	@REDLATCH_SEED=$(SEED) nice go test -count=1 -v -timeout 60m -tags spring ./interop/spring $(ARGS)

matrix: ## test many releases of Redisson and servers; writes docs/compatibility.md; 15 minutes; ARGS=-all for the whole grid
	@scripts/setup.sh go cc redis java maven
	@mkdir -p $(BUILD)
	@go -C tools run ./matrix -out ../docs/compatibility.md $(ARGS)

simulate: ## run random schedules of the simulation for SECONDS=n, with a virtual clock
	@scripts/simulate.sh "$(SECONDS)"

mutants: ## take out one safety rule after the other, and print which test finds it; ARGS="-rule latch" for some
	@scripts/setup.sh go cc redis
	@scripts/simulation-std.sh
	@go -C tools run ./mutants $(ARGS)

mutants-check: ## check that each rule of mutants still fits to the code; takes seconds
	@go -C tools run ./mutants -check

soak: ## Go and Java while things break, for SECONDS=n on TOPOLOGY=single, sentinel or cluster
	@scripts/setup.sh go redis java maven
	@mkdir -p $(BUILD) && rm -rf $(BUILD)/_artifacts
	@REDLATCH_SOAK_SECONDS=$(SECONDS) REDLATCH_SOAK_TOPOLOGY=$(TOPOLOGY) REDLATCH_SEED=$(SEED) REDLATCH_SOAK_REPLICAS=$(REPLICAS) \
		REDLATCH_SOAK_PLANNED=$(PLANNED) \
		go test -count=1 -v -timeout $$((2 * $(SECONDS) + 600))s -run ThroughFaults \
		-artifacts -outputdir $(abspath $(BUILD)) ./test/soak

# The procedures mostly wait for their servers, so many run side by side.
maintenance: ## failovers, restarts and reshards under load; 10 minutes, or less with SERVERS=… PROCEDURES=…
	@scripts/setup.sh go redis conda $(if $(findstring -redisson,$(ARGS)),java maven)
	@rm -rf $(BUILD)/maintenance
	@go -C test/maintenance test -count=1 -tags maintenance -timeout 60m -parallel 16 -run EachProcedure \
		-logs $(abspath $(BUILD))/maintenance $(if $(SERVERS),-servers '$(SERVERS)') -procedures '$(PROCEDURES)' $(ARGS)

endurance: ## PAIRS=n of Lock and Unlock, locks held for a day of a virtual clock, 10000 waiters: nothing may grow
	@scripts/setup.sh go redis
	@REDLATCH_ENDURANCE_PAIRS=$(PAIRS) go test -count=1 -v -timeout 4h -run 'NothingGrows|ThousandsOfWaiters|LargestHolds' ./test/cost ./embedded

fuzz: ## run every fuzz test for SECONDS=n each
	@scripts/fuzz.sh "$(SECONDS)"

bench: ## compare with other lock libraries; writes to docs/benchmarks.md; 12 minutes
	@scripts/setup.sh go redis java maven
	@go -C bench run ./compare -write ../docs $(ARGS)

bench-quick: ## the same with three rounds and smaller loads, and without the report; ARGS=-h for flags
	@scripts/setup.sh go redis java maven
	@go -C bench run ./compare -rounds 3 -warm-up 4s -short $(ARGS)

bench-guard: ## fail when Redlatch is a quarter slower than in docs/benchmarks.md, beside the raw scripts
	@scripts/setup.sh go redis
	@go -C bench run ./compare -cases pairs,16,hand -libraries floor,redlatch -rounds 25 -guard ../docs $(ARGS)

bench-fleet: ## services in Go and Java on one busy lock; writes to docs/benchmarks.md unless there are ARGS; 7 minutes
	@scripts/setup.sh go redis java maven
	@status=0; go -C bench run ./fleet $(or $(ARGS),-write ../docs) || status=$$?; \
	$(if $(ARGS),,go -C bench run ./fleet -cluster sharded -cases migration -write ../docs || status=$$?;) \
	exit $$status

CLUSTER_ARGS = $(strip $(if $(HOLDS),-holds $(HOLDS)) $(if $(filter-out file,$(origin SECONDS)),-seconds $(SECONDS)) $(ARGS))
bench-cluster: ## compare with Redisson on clusters; writes to docs/benchmarks.md unless there are HOLDS=n, SECONDS=n or ARGS; 8 minutes
	@scripts/setup.sh go redis java maven
	@go -C bench run ./cluster $(or $(CLUSTER_ARGS),-write ../docs)

bench-page: ## write docs/benchmarks.md again from the raw results; measures nothing
	@for program in compare fleet cluster; do go -C bench run ./$$program -render ../docs; done
	@[ ! -f docs/benchmarks/fleet-sharded.json ] || go -C bench run ./fleet -cluster sharded -render ../docs
