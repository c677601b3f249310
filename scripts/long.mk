# The long runs, the benchmarks and the release. The Makefile includes this file.
#
#   COUNT=…    how often test-virtual runs each test at most (50, or no limit with SECONDS)
#   SINCE=…    a commit; test-virtual then repeats only the tests that have changed since
#   SECONDS=…  how long simulate, soak and each test of fuzz run, and, if given, test-virtual and
#              each run of bench-cluster
#   TOPOLOGY=… the servers of soak: single (with a replica), lone, sentinel or cluster
#   SEED=…     repeats the faults of a run of soak, or the input of random, harm and spring
#   SITUATIONS=… how many situations harm draws (1000), and a fifth as many contended locks
#   REPLICAS=… how many replicas must have each lock of Go in soak; default: as in Redisson
#   PLANNED=1  the servers of soak get planned work alone, after which no overlap is excused
#   SERVERS=…  the releases of maintenance (7.0.15,8.8.0,valkey-9.1.0)
#   PROCEDURES=… a regular expression for those of maintenance; ARGS=-redisson measures Redisson
#   PAIRS=…    how often endurance takes and releases a lock (10000000)
#   HOLDS=…    how many locks bench-cluster holds (100000)
#   VERSION=…  the version that release makes, or that upgrade records, such as v0.1.0

COUNT ?= 50
SECONDS ?= 30
TOPOLOGY ?= single
SEED ?=
REPLICAS ?=
SITUATIONS ?= 1000
PAIRS ?= 10000000
# Only from the command line: many environments have a VERSION of their own.
VERSION :=

# A plain comma would end an argument of $(call).
comma := ,

.PHONY: test-long random harm test-virtual contract contract-docker other-servers mysql tool-scan \
	interop spring matrix simulate mutants mutants-check soak maintenance endurance fuzz bench \
	bench-quick bench-guard bench-fleet bench-cluster bench-maintenance bench-page api-record \
	upgrade replay release pins

# test/overload needs most of the time. The benchmarks and the tools have no part in any service.
test-long: export REDLATCH_LONG = 1
test-long: ## the suites of make test-all at their full size with the race detector, except bench and tools
	@scripts/setup.sh
	@scripts/lint.sh install
	@status=0; \
	($(call each,long-race,scripts/suites.sh race,$(TESTFLAGS) -timeout 3h)) || status=1; \
	($(call each,long-system,scripts/suites.sh system | grep -vE '^(bench|tools) ',$(TESTFLAGS) -timeout 3h)) || status=1; \
	($(call each,long-alone,scripts/suites.sh alone,$(TESTFLAGS) -p 1 -timeout 1h)) || status=1; \
	exit $$status

random: ## run the tests that draw their input with a new seed, or with SEED=n
	@scripts/setup.sh go cc redis conda java maven
	@seed=$(or $(SEED),$$((RANDOM * 32768 + RANDOM + 1))); echo "random: SEED=$$seed repeats this input"; \
	export REDLATCH_SEED=$$seed RAPID_SEED=$$seed; \
	$(call tested,.,random,$(TESTFLAGS) $$(scripts/packages-with.sh 'rapid[.]Check|seed[.]Of'))

harm: ## look for harm by load shedding in SITUATIONS=n new situations, or from SEED=n on
	@REDLATCH_SEED=$(or $(SEED),$$((RANDOM * 32768 + RANDOM + 1))) GOGC=300 go test -count=1 -v -timeout 3h \
		-run DoesNoHarm ./test/overload -situations $(SITUATIONS) $(ARGS) | grep -vE '^ *(=== |--- PASS)'

# $(call given,NAME) is the variable's value, unless that is this file's default.
given = $(if $(filter-out file,$(origin $(1))),$($(1)))

# The folders, in all modules, whose tests run under -short. The others have little but real servers,
# JVMs and builds, or a search of their own, as test/sim has.
REPEATED = $(sort $(dir $(shell git ls-files --cached --others --exclude-standard -- '*_test.go' \
	':!*/testdata/*' ':(exclude,glob)cmd/redlatch/*' ':!examples/spring' ':!interop' ':!tools' \
	':!internal/testkit/container' ':!test/servers' ':!test/sim' ':!test/smoke' ':!test/thirdparty')))
test-virtual: ## find flaky tests: repeat those that need no server, COUNT=n times or for SECONDS=n; ARGS=folder for one package
	@scripts/setup.sh go $(if $(findstring prometheus,$(or $(ARGS),$(REPEATED))),prometheus)
	@go -C tools run ./repeat -since '$(SINCE)' \
		$(if $(call given,SECONDS),-time $(SECONDS)s -count $(or $(call given,COUNT),0),-count $(COUNT)) $(or $(ARGS),$(REPEATED))

# The promises about time run on the real clock here. With the race detector and four packages at
# a time, the tests take the processors from each other, and miss their bounds.
contract: ## test every kind of lock on every topology; make test-all runs some of these
	@scripts/setup.sh go cc redis
	@$(call tested,.,contract,$(NORACE) -p 2 -timeout 60m -tags extras$(comma)contract -run Contract $(ARGS) \
		./rlock ./fairlock ./rwlock ./fencedlock ./multilock ./embedded)

contract-docker: ## the same on a Redis in a container; needs Docker; REDLATCH_TEST_IMAGE=… for another image
	@$(WITH_RACE) go -C internal/testkit/container test -race -count=1 -timeout 60m $(ARGS) .

other-servers: export REDLATCH_KVROCKS = $(abspath $(BUILD))/other-servers/bin/kvrocks
other-servers: export REDLATCH_LUA54 = $(abspath $(BUILD))/other-servers/bin/lua
other-servers: ## the contract on Kvrocks, and every script under Lua 5.4
	@scripts/setup.sh go redis conda
	@[ -x "$$REDLATCH_KVROCKS" ] || "$$(command -v micromamba || command -v mamba || command -v conda)" create --yes --quiet \
		--prefix $(abspath $(BUILD))/other-servers --override-channels --channel conda-forge kvrocks=2.14 lua=5.4
	@go test -count=1 -p 1 -vet=off -timeout 60m -tags extras,servers $(ARGS) ./test/servers ./lua

# Not in .build: as root, the tests run the server as nobody, who may be unable to reach that folder.
mysql: ## the tests of the SQL gate and of sqltx on MySQL 8.4 in place of MariaDB
	@scripts/setup.sh go redis conda java maven postgres
	@prefix=$$(mktemp -d); trap 'rm -rf "$$prefix"' EXIT; chmod 755 "$$prefix"; \
	"$$(command -v micromamba || command -v mamba || command -v conda)" create --yes --quiet \
		--prefix "$$prefix/mysql" --override-channels --channel conda-forge 'mysql-server=8.4'; \
	export REDLATCH_MYSQLD=$$prefix/mysql/bin/mysqld; \
	$(call tested,test/thirdparty,mysql,$(NORACE) ./databases)

tool-scan: ## find 10 000 locks among 1 000 000 keys, and show what that costs the server
	@scripts/setup.sh go redis
	@REDLATCH_KEYS=1000000 go test -count=1 -v -run ManyKeys ./cmd/redlatch

interop: ## test Go and a real Redisson on one Redis, on a cluster and with Sentinel
	@scripts/setup.sh go cc redis java maven
	@$(call tested,.,interop,$(TESTFLAGS) -timeout 90m -tags extras$(comma)interop $(ARGS) ./interop/...)

spring: ## compare the reading of files with Spring Boot 2.7 to 4.1; ARGS="-services n" for each release
	@scripts/setup.sh go java maven
	@REDLATCH_SEED=$(SEED) nice go test -count=1 -v -timeout 60m -tags extras,spring ./interop/spring $(ARGS)

matrix: ## test many releases of Redisson and servers; writes docs/compatibility.md; 15 minutes; ARGS=-all for the whole grid
	@scripts/setup.sh go cc redis java maven
	@mkdir -p $(BUILD)
	@go -C tools run ./matrix -out ../docs/compatibility.md $(ARGS)

simulate: ## run random schedules of the simulation for SECONDS=n, with a virtual clock
	@scripts/simulate.sh "$(SECONDS)"

mutants: ## take out one safety rule after the other, and print which test finds it; ARGS="-rule latch" for some
	@scripts/setup.sh go cc redis
	@scripts/simulation-std.sh go -C tools run ./mutants $(ARGS)

mutants-check: ## check that each rule of mutants still fits to the code; takes seconds
	@go -C tools run ./mutants -check

soak: ## Go and Java while things break, for SECONDS=n on TOPOLOGY=single, lone, sentinel or cluster
	@scripts/setup.sh go redis java maven
	@mkdir -p $(BUILD) && rm -rf $(BUILD)/_artifacts
	@REDLATCH_SOAK_SECONDS=$(SECONDS) REDLATCH_SOAK_TOPOLOGY=$(TOPOLOGY) REDLATCH_SEED=$(SEED) REDLATCH_SOAK_REPLICAS=$(REPLICAS) \
		REDLATCH_SOAK_PLANNED=$(PLANNED) \
		go test -count=1 -v -timeout $$((2 * $(SECONDS) + 600))s -run ThroughFaults \
		-artifacts -outputdir $(abspath $(BUILD)) ./test/soak

# The procedures mostly wait for their servers, so many run side by side.
maintenance: ## failovers, restarts and reshards under load; 10 minutes, or less with SERVERS=… PROCEDURES=…
	@scripts/setup.sh go redis conda haproxy $(if $(findstring -redisson,$(ARGS)),java maven)
	@rm -rf $(BUILD)/maintenance
	@go -C test/maintenance test -count=1 -tags extras,maintenance -timeout 60m -parallel 16 -run EachProcedure \
		-logs $(abspath $(BUILD))/maintenance $(if $(SERVERS),-servers '$(SERVERS)') -procedures '$(PROCEDURES)' $(ARGS)

endurance: ## PAIRS=n of Lock and Unlock, locks held for a day of a virtual clock, 10000 waiters: nothing may grow
	@scripts/setup.sh go redis
	@REDLATCH_ENDURANCE_PAIRS=$(PAIRS) go test -count=1 -v -timeout 4h -run 'NothingGrows|ThousandsOfWaiters|LargestHolds' ./test/cost ./embedded

# Go 1.26 sometimes reports the end of the fuzzing time as a failure (golang/go#75804).
fuzz: ## run every fuzz test for SECONDS=n each
	@GOTOOLCHAIN=$(NEWER_GO) scripts/fuzz.sh "$(SECONDS)"

bench: ## compare with other lock libraries; writes the benchmark pages; 25 minutes
	@scripts/setup.sh go redis java maven postgres mariadb
	@go -C bench run ./compare -write .. $(ARGS)

bench-quick: ## the same with three rounds and smaller loads, and without the report; ARGS=-h for flags
	@scripts/setup.sh go redis java maven postgres mariadb
	@go -C bench run ./compare -rounds 3 -warm-up 4s -short $(ARGS)

bench-guard: ## fail when Redlatch is a quarter slower than in docs/benchmarks.json, beside the raw scripts
	@scripts/setup.sh go redis
	@go -C bench run ./compare -cases requests,16,hand -libraries floor,redlatch -rounds 25 -guard .. $(ARGS)

bench-fleet: ## services in Go and Java on one busy lock; writes the benchmark pages unless there are ARGS; 8 minutes
	@scripts/setup.sh go redis java maven
	@status=0; go -C bench run ./fleet $(or $(ARGS),-write ..) || status=$$?; \
	$(if $(ARGS),,go -C bench run ./fleet -cluster sharded -cases migration -write .. || status=$$?;) \
	exit $$status

CLUSTER_ARGS = $(strip $(if $(HOLDS),-holds $(HOLDS)) $(if $(call given,SECONDS),-seconds $(SECONDS)) $(ARGS))
bench-cluster: ## compare with Redisson on clusters; writes the benchmark pages unless there are HOLDS=n, SECONDS=n or ARGS; 7 minutes
	@scripts/setup.sh go redis java maven
	@go -C bench run ./cluster $(or $(CLUSTER_ARGS),-write ..)

bench-maintenance: ## compare with Redisson during work on the servers; writes the benchmark pages unless there are ARGS; 8 minutes
	@scripts/setup.sh go redis java maven haproxy
	@go -C bench run ./maintenance $(or $(ARGS),-write ..)

bench-features: ## what each feature, command of the tool and SQL gate costs, small and ten times larger; ARGS skip the gates
	@scripts/setup.sh go redis $(if $(ARGS),,postgres mariadb)
	@go -C bench run ./features $(ARGS)
	@$(if $(ARGS),,go -C test/thirdparty test -tags extras -run '^$$' -bench 'Gates|Transaction' -benchtime 200x ./databases)

bench-page: ## write docs/benchmarks.md and bench/README.md again from the raw results; measures nothing
	@for program in compare fleet 'fleet -cluster sharded' cluster maintenance; do go -C bench run ./$$program -render ..; done

api-record: ## for a release: add what is new to the files in api; it never removes a line
	@go -C tools run ./api -record

upgrade: ## test a program built on the last release beside one built on the working tree; VERSION=… also records that
	@scripts/setup.sh go redis
	@go test -count=1 -timeout 30m -tags extras,upgrade -run ReleaseAndWorkingTree $(ARGS) ./test/upgrade -record="$${VERSION:-}"

replay: ## compare the wait list's scripts with those of AGAINST=commit in random histories
	@scripts/setup.sh go redis
	@go test -count=1 -v -timeout 30m -tags extras,upgrade,replay -run WaitListBehaves ./test/upgrade -against=$(or $(AGAINST),$(error name the commit to compare with: make replay AGAINST=commit)) $(ARGS)

release: ## record, commit and tag VERSION=v0.1.0 in all modules; pushes nothing
	@scripts/release.sh "$${VERSION:-}"

pins: ## make the modules in observe and adapters require the core of HEAD; commit the result
	@scripts/pins.sh
