# Targets with a ## comment are listed by "make help".

GO          ?= go
STATICCHECK  = '$(CURDIR)/bin/linters/staticcheck'
FUZZTIME    ?= 30s
SEED        ?= 1
SEEDS       ?= 10000
TRANSFERS   ?= 3000
SIMFLAGS    ?= --require-marks
ROUNDS      ?= 20
DURATION    ?= 2h
COMMANDS    ?= 300000
VIA         ?= leader
ADDR        ?= 127.0.0.1:7001
GOTESTFLAGS ?=

# "make nightly" changes these five.
SHORT    = -short
TIMEOUT  = 20m
RACE_SLOW =
RACE_E2E = KillsLoseNothing|ChangesSurviveKills|MembersChangeUnderLoad|ComesBackBySnapshot|GracefulStop|PausedLeader|RESTOnEveryNode|CertificatesAreRenewed
# These tests do one thing at a time, and the race detector needs minutes for them.
RACE_SKIP = ^Test(Sim|Rights$$|EveryOperation|SmallReads|EachOwnErrorCode|MigrateWhileOthersWrite|MigrateOverBrokenLink|LongTransactionTakes|SubscribersWhoseChecks)

# Most parallel tests wait. With more than four of them on two cores, elections begin to starve.
GOTEST = $(GO) test -vet=off -parallel 4 -timeout $(TIMEOUT) $(SHORT) $(GOTESTFLAGS)

# The imports of a package decide where it is tested, so no list can forget one. Goroutines need
# package sync; node leaves that to the packages below it.
TEST_IMPORTS  = $(GO) list -f '{{.ImportPath}} {{.TestImports}} {{.XTestImports}}' ./...
E2E_PACKAGES  = $$($(TEST_IMPORTS) | awk '/testprogram/ { print $$1 }')
UNIT_PACKAGES = $$($(TEST_IMPORTS) | awk '!/testprogram/ { print $$1 }')
RACE_PACKAGES = $$($(GO) list -f '{{.ImportPath}} {{join .Imports " "}}' $(UNIT_PACKAGES) | awk '/ sync|^redoubt\/node/ { print $$1 }')

# Of the release, and of the commit ("-dirty" when files differ from it).
VERSION  = $(shell sed -n 's/^const Version = "\(.*\)"/\1/p' node/version.go)
REVISION = $(shell git describe --always --dirty --abbrev=12 --exclude '*' 2>/dev/null)
TAG      = $(shell git describe --tags --exact-match 2>/dev/null)
LDFLAGS  = -s -w -X main.linkedRevision=$(REVISION)
TARGETS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64

.DEFAULT_GOAL := help
.PHONY: help run demo start-3 start-5 watch build converter install deb dist image release test slow check nightly long instructions record-instructions safety e2e race race-unit race-e2e linters lint packaging kubernetes seeds sim chaos soak proof bench bench-memory bench-apps bench-zones bench-shapes bench-disk mutants exhaustive fuzz compat clients upgrade tools redis-suite apps faults docs dashboard clean

help: ## list the targets
	@grep -hE '^[a-z0-9-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/^([a-z0-9-]+):.*## */\1\t/' | expand -t 12

run: ## run one node on 127.0.0.1:6379, data in ./redoubt-data
	$(GO) run ./cmd/redoubt

demo: ## take a tour in the terminal: five nodes, killed and cut off while clients write
	$(GO) run ./cmd/redoubt demo

start-3: ## run a cluster of three nodes on ports 7001 to 7003; Ctrl-C ends it
	$(GO) run ./cmd/redoubt dev --nodes 3

start-5: ## run a cluster of five nodes on ports 7001 to 7005; Ctrl-C ends it
	$(GO) run ./cmd/redoubt dev --nodes 5

watch: ## watch a cluster live in the terminal (ADDR=127.0.0.1:7001)
	$(GO) run ./cmd/redoubt watch --addr $(ADDR)

# It cannot use what "go run" has compiled, because -trimpath and CGO_ENABLED change every package.
build: ## build the static binaries bin/redoubt and bin/redoubt-convert (the first time takes minutes, also after "make run")
	CGO_ENABLED=0 $(GO) build -trimpath -ldflags '$(LDFLAGS)' -o bin/redoubt ./cmd/redoubt
	GO='$(GO)' deploy/converter.sh --optional bin

converter: ## build only bin/redoubt-convert, from the commit of release 0.4.0; it converts the logs of older releases
	GO='$(GO)' deploy/converter.sh bin

install: ## build both binaries into Go's directory for programs, ~/go/bin (GOBIN=DIR for another)
	CGO_ENABLED=0 $(GO) install -trimpath -ldflags '$(LDFLAGS)' ./cmd/redoubt
	GO='$(GO)' deploy/converter.sh --optional "$$(dirname "$$($(GO) list -f '{{.Target}}' ./cmd/redoubt)")"
	@$(GO) list -f 'installed {{.Target}}' ./cmd/redoubt

deb: ## make only the Debian package for this processor, into dist/
	deploy/dist.sh --only-debian dist $(VERSION) '$(REVISION)' linux/$$($(GO) env GOARCH)

dist: ## make archives for TARGETS, Debian packages, image, Helm chart and checksums, into dist/
	@rm -rf dist
	@deploy/dist.sh dist $(VERSION) '$(REVISION)' $(TARGETS)

image: ## build the container image redoubt:VERSION with Docker
	docker build -t redoubt:$(VERSION) .

release: ## make dist/, if the commit has the tag of its version and no file differs from it
	@test '$(TAG)' = 'v$(VERSION)' || { echo "the version is $(VERSION), but the tag is '$(TAG)'"; exit 1; }
	@test -z "$$(git status --porcelain)" || { echo "files differ from the commit:"; git status --short; exit 1; }
	@$(MAKE) --no-print-directory dist

# Some tests read compiled packages. If those are built first, nothing is compiled twice at the same time.
# The cache of "go test" does not watch the dashboard, because that file lies outside the module of its generator.
test: ## the quick tests, which start no redoubt process; they need Go alone
	$(GO) build ./...
	$(GOTEST) $(UNIT_PACKAGES)
	cd grafana/generate && $(GOTEST) -count=1 .

slow: ## the quick tests, and those that take seconds
	TEST_SLOW=1 $(MAKE) --no-print-directory test

# .ci/run has the same steps.
check: slow lint instructions safety e2e race seeds ## everything a change must pass

nightly: TIMEOUT = 3h
nightly: RACE_SLOW = 1
nightly: RACE_E2E = .
nightly: RACE_SKIP = ^$$
nightly: race-e2e long packaging race-unit sim ## all tests in their long forms, more of them with the race detector, and 10,000 seeds

long: SHORT =
long: e2e test
	TEST_SLOW=1 $(GOTEST) -short ./fsm -cold

# "go run" would leave out the symbols, which valgrind needs.
instructions: ## fail if a command takes 3 % more instructions or allocated bytes than recorded (needs valgrind)
	$(GO) build -o bin/instructions ./lab/instructions
	bin/instructions $(INSTRUCTIONSFLAGS)

record-instructions: INSTRUCTIONSFLAGS = --record
record-instructions: instructions ## record these counts again

safety: SHORT =
safety: ## the long forms of the tests of Raft and of the log
	$(GOTEST) ./raft ./wal

e2e: ## the tests that start redoubt processes
	$(GO) build -o bin/e2e/redoubt ./cmd/redoubt
	TEST_PROGRAM='$(CURDIR)/bin/e2e/redoubt' $(GOTEST) -count=1 $(E2E_PACKAGES)

race: race-unit race-e2e ## the race detector, in packages with goroutines and in real nodes (needs a C compiler)

race-unit:
	TEST_SLOW=$(RACE_SLOW) $(GOTEST) -race -parallel 2 -skip '$(RACE_SKIP)' $(RACE_PACKAGES)

race-e2e:
	$(GO) build -race -o bin/race/redoubt ./cmd/redoubt
	TEST_PROGRAM='$(CURDIR)/bin/race/redoubt' $(GOTEST) -count=1 -parallel 2 -run '$(RACE_E2E)' ./lab/e2e

# deploy/ is a module of its own, so that the program does not depend on Kubernetes. Its types take long
# to compile. The race detector, and staticcheck on the tests, would each do that again.
packaging: linters ## test the Helm chart, the scripts of the Debian package and the builder of the image
	$(GO) -C deploy test -timeout 30m $(GOTESTFLAGS) ./...
	cd deploy && $(STATICCHECK) ./image

kubernetes: ## follow docs/KUBERNETES.md under real kubelets while clients write (Linux with cgroup v1; needs root)
	lab/kubernetes/run.sh $(VERSION) $(GOTESTFLAGS)

linters:
	$(GO) -C lab/linters build -o ../../bin/linters/ tool

# A switch over an enum must name each value, or have a default. So a new keyspace.Kind shows the switches that need a
# decision. Left out are values that are not real, and the enums of which code picks a few on purpose, as all of lab/ does.
EXHAUSTIVE = bin/linters/exhaustive -test=false -d -constignore 'keyspace\.(Missing|coldLeaf)$$|pubsub\.kinds$$' \
	-typeignore '^(net/http|redoubt/(raft|replica/peer|server/netpoll|fsm/(acl|command|script/lua)))\.'

lint: linters ## gofmt, go vet, staticcheck, exhaustive
	@unformatted=$$(gofmt -l .); if [ -n "$$unformatted" ]; then echo "not gofmt'ed:"; echo "$$unformatted"; exit 1; fi
	$(GO) vet ./...
	$(STATICCHECK) ./...
	cd grafana/generate && $(GO) vet . && $(STATICCHECK) .
	$(EXHAUSTIVE) $$($(GO) list ./... | grep -v ^redoubt/lab/)

# So few seeds do not reach every mark.
seeds: ## run 1,000 simulated clusters and 300 transfers
	$(MAKE) --no-print-directory sim SEEDS=1000 TRANSFERS=300 SIMFLAGS=

sim: ## run 10,000 simulated clusters and 3,000 transfers through every kind of fault (SEED, SEEDS)
	$(GO) run ./cmd/redoubt sim --seed $(SEED) --seeds $(SEEDS) $(SIMFLAGS)
	$(GO) run ./cmd/redoubt sim --seed $(SEED) --seeds $(TRANSFERS) --transfers

chaos: ## break a cluster of real processes for ROUNDS (20) and check it; CHAOSFLAGS='--seed 7' for more settings
	$(GO) run ./cmd/redoubt chaos --rounds $(ROUNDS) $(CHAOSFLAGS)

# The picture is also drawn after a violation.
soak: build ## run all parts together on full nodes, with faults (DURATION=2h; needs Linux, root, 25 GB, Node and gnuplot)
	gnuplot --version
	npm install --prefix lab/apps
	rm -rf bin/soak
	bin/redoubt chaos --soak lab/apps --nodes 3 --link-delay 1ms --round 1m --duration $(DURATION) --out bin/soak $(CHAOSFLAGS); \
		code=$$?; cd bin/soak && gnuplot ../../lab/chaos/soak.gnuplot && echo 'see bin/soak/soak.png' && exit $$code

proof: build ## give redoubt, Redis and Valkey the same faults and count what they lose (Linux; needs "make tools")
	lab/prove.sh

bench: ## run all targets bench-…, which write docs/BENCHMARKS.md (BENCHFLAGS='--rounds 1')
	$(MAKE) --no-print-directory -j1 bench-memory bench-apps bench-zones bench-shapes bench-disk

# The programs of "make tools" come first.
TOOLS      = $${REDIS_TOOLS:-$${XDG_CACHE_HOME:-$$HOME/.cache}/redoubt/tools}
BENCH_PATH = $(TOOLS)/redis-8.6/bin:$(TOOLS)/valkey-9.1/bin:$(TOOLS)/kvrocks/bin:$$PATH

bench-memory: build ## measure redoubt, Redis and Valkey side by side
	PATH="$(BENCH_PATH)" bin/redoubt bench suite --report docs/BENCHMARKS.md $(BENCHFLAGS)

bench-apps: build ## measure the CPU time for what applications send, beside the last release and Redis
	previous=$$(lab/release.sh) && PATH="$(BENCH_PATH)" bin/redoubt bench apps --previous "$$previous" --rounds 3 --report docs/BENCHMARKS.md $(BENCHFLAGS)

bench-zones: build ## measure the latency of three nodes with delayed links
	PATH="$(BENCH_PATH)" bin/redoubt bench zones --report docs/BENCHMARKS.md $(BENCHFLAGS)

bench-shapes: build ## measure the memory for small collections, beside Redis
	PATH="$(BENCH_PATH)" bin/redoubt bench shapes --report docs/BENCHMARKS.md $(BENCHFLAGS)

bench-disk: build ## measure a node whose data are larger than its memory (an hour; needs root for cgroups)
	PATH="$(BENCH_PATH)" bin/redoubt bench disk --report docs/BENCHMARKS.md $(BENCHFLAGS)

mutants: ## plant each mutant; fail if the simulator misses one (hours; ONLY=M1,M2 for some)
	nice $(GO) test -count=1 -timeout 0 -run '^TestMutants$$' -v ./lab/sim/mutant -mutants $(if $(ONLY),-only $(ONLY))

exhaustive: ## try every order of events in small clusters, 10 million states
	$(GO) test -count=1 ./raft -run TestExhaustive -v -states 10000000

fuzz: ## run every fuzz target for FUZZTIME (30s)
	@for pkg in $$($(GO) list ./...); do \
		for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
			echo "$$pkg $$target"; \
			$(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) $$pkg || exit 1; \
		done; \
	done

tools: ## install the versions of Redis and Valkey that tests compare with, Kvrocks and Helm (needs micromamba)
	lab/tools.sh

compat: ## compare with a real redis-server 7.2 (COMMANDS, 300000 random ones), and run the tools of Redis against a node
	$(GO) test -count=1 -run Compat -v ./fsm -compat.commands $(COMMANDS)
	$(GO) test -count=1 -run 'Compat|Redis|Quickstart' -v ./resp ./lab/e2e

clients: ## take client libraries through failovers: go-redis, and those of lab/clients/doc.go that are installed
	$(GO) test -count=1 -run 'Clients|Retries|Examples|Sharding' -v ./lab/clients

upgrade: ## upgrade clusters of all releases to this version while clients use them, and try to go back
	$(GO) test -count=1 -timeout 1h -v ./lab/upgrade

redis-suite: ## run the tests of Redis itself against three nodes (REDIS_TREE=source, VIA=follower, COLD=yes, UNITS='unit/sort unit/dump'; needs tcl)
	VIA=$(VIA) COLD=$(COLD) lab/redis-suite.sh $(UNITS)

apps: ## run BullMQ, Celery, Sidekiq and others while the leader is killed (APPS='locks.py', SERVER=host:port; see lab/apps)
	lab/apps/run.sh $(APPS)

faults: ## break disks and processes for real (Linux, strace; some need root)
	$(GO) test -count=1 -run "Kill|Crash|Poisons|Full|Fsync|Paused" -v ./wal ./lab/e2e

docs: ## write the generated tables of docs/
	$(GO) generate ./...

dashboard: ## write grafana/dashboards/redoubt.json
	$(GO) -C grafana/generate run .

clean: ## remove what the targets above leave behind
	rm -rf bin dist
	$(GO) clean ./...
