# Tarn. `make demo` shows it, `make test` proves it; both work on a fresh
# Debian or Ubuntu with Go and git.

SHELL       := /bin/bash
GO          ?= go
VERSION     := $(shell git describe --tags --always --dirty 2>/dev/null || echo dev)
STATICCHECK := honnef.co/go/tools/cmd/staticcheck@v0.8.2
CHECKS      := -checks all,-ST1000,-ST1003,-ST1005,-ST1016,-ST1020,-ST1021,-ST1022
NFPM        := github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3
FUZZTIME    ?= 30s

export CGO_ENABLED ?= 0

# The kernels of format/kern are SIMD with Go 1.26 and its experiment simd. Another release of Go downloads that toolchain.
# They are scalar with GOEXPERIMENT= make build, and with make build GOTOOLCHAIN=local on a later release.
# Recursive makes inherit the choice.
ifndef TARN_GO
ifneq ($(filter-out help clean,$(or $(MAKECMDGOALS),build)),)
export TARN_GO := $(shell deploy/build/toolchain.sh $(GO) $(if $(findstring command,$(origin GOTOOLCHAIN)),$(GOTOOLCHAIN)) || echo error deploy/build/toolchain.sh failed)
endif
endif
ifeq ($(firstword $(TARN_GO)),error)
$(error $(filter-out error,$(TARN_GO)))
endif
ifneq ($(word 2,$(TARN_GO)),)
export GOTOOLCHAIN := $(word 2,$(TARN_GO))
endif
export GOEXPERIMENT ?= $(filter simd,$(TARN_GO))

# go build with a progress display: $(BUILD) OUTPUT FLAGS PACKAGE
BUILD := '$(CURDIR)/deploy/build/build.sh' $(GO)

# All programs, tests and checkouts share one set of flags, and so compile each package once.
# docs/decisions/0160-build-time.md has the gain of each flag. DEBUG=1 keeps DWARF, for a debugger.
TAGS := netgo,osusergo,arrow_json_stdlib,duckdb_arrow
# Packages outside Tarn's hot paths are compiled without inlining.
COLD := apache/arrow-go/v18/arrow/compute apache/arrow-go/v18/arrow/scalar miekg/dns minio/minio-go/v7 tinylib/msgp prometheus/procfs \
  reeflective pelletier spf13 jedib0t vbauerster tarnlake/tarn/cmd/tarn/internal/cli tarnlake/tarn/daemon/storage/offline tarnlake/tarn/daemon/cluster/health
override GOFLAGS += -trimpath -buildvcs=false -vet=off -tags=$(TAGS) '-toolexec=env GOGC=400 GOMEMLIMIT=2GiB' \
  $(if $(DEBUG),,-gcflags=all=-dwarf=false $(foreach p,$(COLD),'-gcflags=github.com/$(p)/...=-dwarf=false -l'))
export GOFLAGS
export CGO_CFLAGS ?= -O2 $(if $(DEBUG),-g)

# One job more than the core count, because some tests wait. test/suites sets JSON.
JOBS   := $(shell echo $$(($$(nproc) + 1)))
GOTEST  = $(GO) test -p $(JOBS) -timeout 60m $(JSON)

# Tests that link DuckDB. The linker gold needs half the time.
DUCKTEST = CGO_ENABLED=1 $(GOTEST) -count=1 $(if $(shell command -v ld.gold),-ldflags=-extldflags=-fuse-ld=gold)

# The race detector runs on the plain build, so two sets of flags cover all three builds.
GORACE = GOEXPERIMENT= CGO_ENABLED=1 $(GOTEST) -race -short

# Runs targets, and prints one summary; see docs/internals/testing.md.
SUITES := $(GO) run ./test/suites

# Short tests keep their files in memory if /dev/shm has 4 GiB free and may hold programs.
IN_MEMORY = $(shell findmnt -bnT /dev/shm -o AVAIL,OPTIONS 2>/dev/null | tail -1 | awk '$$1 >= 2^32 && !/noexec/ { print "TMPDIR=/dev/shm" }')

# The packages whose tests run whole nodes. They are the slowest, and start first.
NODES := ./daemon ./test/sim ./daemon/service/bucket ./daemon/port/kafka ./daemon/service/matview ./daemon/service/task ./daemon/catalog/rights

# The libraries whose tests run under the race detector in make race.
CONCURRENT := ./daemon/catalog/replica ./daemon/port/flight ./daemon/auth ./daemon/cluster/gossip ./daemon/cluster/peer \
  ./daemon/query/ordered ./daemon/query/quota ./daemon/sql/sidecar ./daemon/storage/repair ./daemon/storage/shards \
  ./daemon/write/ingest ./daemon/write/merge ./daemon/write/transaction ./fuse ./fuse/dropbox ./daemon/port/gateway ./tiering \
  ./tiering/blockcache ./tiering/vault ./client ./internal/job ./internal/progress ./internal/share ./format/files/source/pipe

.PHONY: build sql sync env test long unit kernel-tiers plain kern quick race race-libraries race-workload race-all sqld-tests sim failpoints e2e differential differential-tiers fuzz-node kill test-sql test-spill test-drivers test-tools test-s3 test-s3-suite test-mount test-files test-engines test-cluster cluster-tests bench-cluster steady scale lint fuzz figures demo bench bench-files bench-growth bench-tiers bench-system bench-vaults clean help

build: ## bin/tarn
	@$(BUILD) bin/tarn -ldflags '$(if $(DEBUG),,-w) -X main.version=$(VERSION)' ./cmd/tarn

sql: deps build ## bin/tarn-sqld, for joins and all other SQL; installs a C compiler if there is none
	@cd cmd/tarn-sqld && CGO_ENABLED=1 $(BUILD) ../../bin/tarn-sqld -ldflags '$(if $(DEBUG),,-s -w)' .

sync: build ## bin/tarn-sync, which "tarn sync" starts
	@cd cmd/tarn-sync && $(BUILD) ../../bin/tarn-sync -ldflags '$(if $(DEBUG),,-s -w)' .

env: ## the build settings, for your own go commands: eval "$(make env)"
	@echo "export $${GOTOOLCHAIN:+GOTOOLCHAIN=$$GOTOOLCHAIN }CGO_ENABLED=$$CGO_ENABLED CGO_CFLAGS=\"$$CGO_CFLAGS\" GOEXPERIMENT=$$GOEXPERIMENT GOFLAGS=\"$$GOFLAGS\""

# The seed of the property tests is fixed, so that the result depends only on the commit. make long draws new seeds.
test: sql ## a short form of every kind of test, and a summary
	@$(IN_MEMORY) SHORT=-short RAPID_SEED=1 $(SUITES) -jobs 2 unit e2e cluster-tests kafka-tests sync-tests sqld-tests python-short kernel-tiers

long: sql ## the tests of make test in their full form, on a real disk; the race detector on all packages; the plain build
	@$(SUITES) unit kernel-tiers plain race-all sqld-tests e2e cluster-tests kafka-tests sync-tests python-long differential differential-tiers test-s3

quick: ## vet and the main module's short tests, without the node integration tests and the simulation
	$(GO) vet ./...
	$(GOTEST) -short $$($(GO) list ./... | grep -vxF "$$($(GO) list $(NODES))")

unit: ## the tests of the main module; SHORT=-short gives random tests fewer rounds
	GOGC=300 $(GOTEST) -parallel $(JOBS) $(SHORT) $(NODES) ./...

kernel-tiers: ## encodings and segments with scalar and AVX2 kernels; other tests use the best kernels of the CPU
	for tier in scalar avx2; do \
	  TARN_KERN=$$tier $(GOTEST) -count=1 -short $(if $(SHORT),-run 'RoundTripEveryType|Chains|View') ./format || exit 1; \
	  TARN_KERN=$$tier $(GOTEST) -count=1 -short $(if $(SHORT),-skip 'Flipped|Damage') ./format/codec || exit 1; \
	done

plain: ## the build without SIMD kernels
	GOEXPERIMENT= $(GO) vet ./... && GOEXPERIMENT= $(GOTEST) -short ./format/...

kern: ## the kernels, timed on every tier
	$(GO) test -run '^$$' -bench . -benchtime 50ms ./format/kern

race: deps ## the concurrent libraries, and one mixed workload on a cluster, under the race detector
	@$(IN_MEMORY) RAPID_SEED=1 $(SUITES) race-libraries race-workload

race-libraries:
	$(GORACE) $(CONCURRENT)

race-workload:
	$(GORACE) -run '^TestMixedWorkload$$' ./daemon

race-all: deps ## all short tests of the main module under the race detector
	$(GORACE) $(NODES) ./...

# Each seed is a process with one core, because a simulated cluster keeps little more than one busy.
sim: ## simulated clusters: SEEDS=n of them, from FROM=n on, TIERS=1 for those with two tiers, PURGE=1 with a purge; or SEED=n alone, and REPEATS=n more times; logs are in bin/sim
	$(GO) test -c -o bin/sim.test ./test/sim
	TARN_SIM_SEED='$(SEED)' TARN_SIM_SEEDS='$(SEEDS)' TARN_SIM_FROM='$(FROM)' TARN_SIM_TIERS='$(TIERS)' TARN_SIM_REPEATS='$(REPEATS)' \
	  $(if $(SEED),,GOMAXPROCS=1) bin/sim.test -test.parallel $$(nproc) -test.run '^Test$(if $(PURGE),Purge)Seeds$$' $(if $(SEED),-test.v)

failpoints: ## faults built in on purpose, and that the simulation catches each of them
	$(GO) test -tags $(TAGS),failpoint -count=1 -timeout 60m -v -run TestFailpoints ./test/sim

sqld-tests: sql ## the tests of tarn-sqld, and the SQL scripts
	cd cmd/tarn-sqld && $(DUCKTEST) $(SHORT) ./...

# Without root, the tests of the shell are skipped if tmux is missing.
.PHONY: tmux
tmux:
	@if ! command -v tmux >/dev/null && [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq tmux >/dev/null; \
	fi

e2e: sql tmux ## the real binaries on real data, answers compared with DuckDB
	cd test/e2e && $(DUCKTEST) -parallel $(JOBS) $(SHORT) $(E2EFLAGS) ./...

test-spill: sql ## a sort, a group and a join over 2.5 GiB of rows with memory limits of 256 MiB, completed and killed; needs 8 GiB of disk space
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld TARN_SPILL_MIB=2560 $(GO) test -timeout 60m -count=1 -v -run '^TestSpill$$' ./...

differential: sql ## random statements beside plain DuckDB and PostgreSQL, for FOR=20m each; TARN_DIFF_SEED=n replays a failure
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld TARN_DIFF_FOR=$(if $(TARN_DIFF_SEED),,$(or $(FOR),20m)) \
	  $(GO) test -timeout 24h -count=1 -parallel 1 -v -run '^TestDifferential(Statements|Postgres)$$' ./...

differential-tiers: sql ## expressions, aggregates and joins beside DuckDB, with scalar and AVX2 kernels
	for tier in scalar avx2; do \
	  (cd test/e2e && CGO_ENABLED=1 TARN_KERN=$$tier TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld \
	    $(GO) test -timeout 60m -count=1 $(SHORT) -run '^Test(Differential|DifferentialStatements|Expressions|AggregateTypes|Shapes|Pushdown|SemiJoinReduction)$$' .) || exit 1; \
	done

fuzz-node: sql ## random requests of every kind to all ports of a node with little memory, for ten minutes; SEED=n sends the same ones again
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld TARN_FUZZ_FOR=$(or $(FOR),10m) TARN_FUZZ_SEED='$(SEED)' $(GO) test -timeout 60m -count=1 -v -run TestFuzzNode ./...

kill: build ## kill -9 in a loop while appending, 200 rounds
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_KILL_ROUNDS=200 $(GO) test -timeout 60m -count=1 -v -run TestKill ./...

test-sql: sql clients ## TPC-H, SSB, TPC-DS and queries of page views at scale factor SCALE (1): on one node, on three and in psql, compared with DuckDB; and what psql, psycopg, pandas, JDBC and ADBC do, which it installs
	cd test/e2e && CGO_ENABLED=1 TARN_PYTHON=$(CURDIR)/bin/python/bin/python TARN_PGJDBC=$$(ls $(PGJDBC)) TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld TARN_SQL_SCALE=$(or $(SCALE),1) $(GO) test -timeout 120m -count=1 -v -run 'TestSQLSuites|TestEverydaySQL|TestSQLOnThreeNodes|TestClient|TestPsql' ./...

test-drivers: sql clients bin/drivers/installed ## every type by parameters in psycopg 2 and 3, asyncpg, pgx, node pg, pgJDBC, ADBC and SQLAlchemy; Django and pg_dump; installs them
	cd test/e2e && CGO_ENABLED=1 TARN_PYTHON=$(CURDIR)/bin/python/bin/python TARN_PGJDBC=$$(ls $(PGJDBC)) TARN_NODE_MODULES=$(CURDIR)/bin/drivers/node_modules TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld $(GO) test -timeout 30m -count=1 -v -run '^TestDriver' $(E2EFLAGS) ./...

.PHONY: test-dbt
test-dbt: sql bin/tools/installed ## dbt's models and snapshots, built twice; installs dbt
	cd test/e2e && CGO_ENABLED=1 TARN_TOOLS=$(CURDIR)/bin/tools/bin TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld $(GO) test -timeout 30m -count=1 -v -run '^TestDBT$$' .

test-tools: sql tools ## dbt, ODBC and Apache Superset on a lake; installs them (1.2 GiB). PICTURE=docs/guides/superset.png writes the picture of docs/guides/bi-tools.md
	cd test/e2e && CGO_ENABLED=1 TARN_TOOLS=$(CURDIR)/bin/tools/bin TARN_SUPERSET=$(CURDIR)/bin/superset/bin TARN_PICTURE=$(abspath $(PICTURE)) TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld $(GO) test -timeout 30m -count=1 -v -run 'TestDBT|TestODBC|TestSuperset' ./...

.PHONY: test-sync sync-tests bench-sync
SYNC_TESTS = cd cmd/tarn-sync && TARN_BIN=$(CURDIR)/bin/tarn $(1) $(GO) test -timeout 120m -count=1 -parallel 2
SYNC_SERVERS = TARN_PG_BIN=$(SERVERS)/postgres/bin TARN_MYSQL=$(SERVERS)/mysql/bin
# PostgreSQL does not run as root, so the servers are in a directory that every user can reach.
NEED_MICROMAMBA = @command -v micromamba >/dev/null || { echo 'this needs micromamba: https://mamba.readthedocs.io/en/latest/installation/micromamba-installation.html'; exit 1; }
SERVERS ?= /var/tmp/tarn-servers
test-sync: sync sql $(SERVERS)/installed ## tarn sync with PostgreSQL 18 and MySQL 9, which it installs: traps, random tables, 50 kills; FLAGS='-run NAME' narrows it down
	$(call SYNC_TESTS,$(SYNC_SERVERS)) $(FLAGS) ./...

sync-tests: sync sql
	$(call SYNC_TESTS,) $(JSON) $(SHORT) ./...

SYNC_PAGE := docs/internals/benchmarks-sync.md
bench-sync: sync java-tools bin/jars/kafka.installed $(SERVERS)/installed ## the lag of tarn sync, catching up beside Debezium, the first copy, and a large transaction (6 minutes); writes its page, unless WORK=regexp narrows it down
	sed '/^<!-- results/q' $(SYNC_PAGE) > bin/sync.md
	$(call SYNC_TESTS,$(SYNC_SERVERS) $(KAFKA_JARS) TARN_BENCH_PAGE=$(CURDIR)/bin/sync.md) -run '^$$' -bench '$(or $(WORK),.)' -benchtime 1x ./e2e
	$(if $(WORK),,mv bin/sync.md $(SYNC_PAGE))

$(SERVERS)/installed:
	$(NEED_MICROMAMBA)
	micromamba create --quiet --yes --prefix $(SERVERS)/postgres --channel conda-forge postgresql=18.6
	micromamba create --quiet --yes --prefix $(SERVERS)/mysql --channel conda-forge mysql-server=9.6.0 mysql-client=9.6.0
	touch $@

.PHONY: test-kafka kafka-tests bench-streams
KAFKA_TESTS = cd test/kafka && TARN_BIN=$(CURDIR)/bin/tarn $(1) $(GO) test -timeout 60m -count=1
KAFKA_JARS  = TARN_KAFKA_JARS=$(CURDIR)/bin/jars/kafka
KAFKA_TOOLS = $(if $(shell command -v kcat),,kcat) $(if $(wildcard /usr/lib/postgresql/*/bin/initdb),,postgresql)
test-kafka: build java-tools $(patsubst %,bin/jars/%.installed,kafka flink spark-kafka) bin/python/kafka.installed ## real Kafka clients, Debezium, Flink, Spark, and a million records under faults; random requests beside Apache Kafka; installs them
	@test -z '$(strip $(KAFKA_TOOLS))' && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(KAFKA_TOOLS) >/dev/null; \
	else \
	  echo 'to test librdkafka and Debezium, too: sudo apt-get install $(KAFKA_TOOLS)'; \
	fi
	$(call KAFKA_TESTS,$(KAFKA_JARS) TARN_PYTHON=$(CURDIR)/bin/python/bin/python) -v $(FLAGS) .

bin/python/kafka.installed: | bin/python/bin/pip
	bin/python/bin/pip install -q --disable-pip-version-check 'confluent-kafka[avro,json,protobuf,schemaregistry]' standardwebhooks
	touch $@

kafka-tests: build
	$(call KAFKA_TESTS,) $(JSON) $(SHORT) .

bench-streams: build java-tools bin/jars/kafka.installed ## producers beside Apache Kafka, the latency on three nodes, and 200 topics (12 minutes); WORK=regexp FOR=10s narrow it down; PROFILES=dir
	$(call KAFKA_TESTS,$(KAFKA_JARS) TARN_BENCH_FOR=$(FOR) TARN_BENCH_PROFILES=$(abspath $(PROFILES))) -run '^$$' -bench '$(or $(WORK),.)' -benchtime 1x .

test-s3: bin/versitygw ## vaults in a bucket of a real S3 server, which it builds, with faults of the network
	TARN_S3_SERVER=$(CURDIR)/bin/versitygw $(GO) test -count=1 $(SHORT) ./tiering/vault/...
	TARN_S3_SERVER=$(CURDIR)/bin/versitygw $(GO) test -count=1 -run "^(TestBucketVault|TestCopyWithRemote)$$" ./daemon

.PHONY: test-copy
test-copy: deps build bin/objects/bin/minio ## a COPY of 50,000 objects from a bucket and from MinIO, which it installs, with two kills; OBJECTS=n changes the size
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_MINIO=$(CURDIR)/bin/objects/bin/minio TARN_COPY_OBJECTS=$(or $(OBJECTS),50000) \
	  $(GO) test -timeout 60m -count=1 -v -run '^TestCopyLoadsEachObjectOnce$$' ./...

bin/versitygw: test/s3/go.mod
	cd test/s3 && $(GO) build -o $(CURDIR)/$@ github.com/versity/versitygw/cmd/versitygw

test-mount: deps build ## 200 queries of DuckDB and of ClickHouse through a mount, while commits go on and nodes are killed; 1,000 files into the drop box; installs ClickHouse with npm
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_MOUNT_QUERIES=200 TARN_CLICKHOUSE=1 $(GO) test -timeout 60m -count=1 -v -run 'Mount|PartitionValues' ./...

test-files: deps build bin/readers/installed ## the files of a mount in DuckDB, ClickHouse, pandas, Polars, pyarrow, Spark, Go and JavaScript, which it installs; their sizes; 64 readers
	cd test/e2e && CGO_ENABLED=1 TARN_BIN=$(CURDIR)/bin/tarn TARN_READERS=$(CURDIR)/bin/readers $(GO) test -timeout 30m -count=1 -v -run '^TestFiles' $(E2EFLAGS) ./...

ENGINE_TESTS = cd test/engines && $(call PYTEST_IN,engines)

test-engines: build engine-tools jvm-engines bin/engines/installed ## real engines and S3 clients on the gateway, which it installs; FLAGS='--engines duckdb -k NAME' narrows them down
	$(ENGINE_TESTS) $(FLAGS)

test-s3-suite: build bin/versitygw bin/python/installed ## the conformance suite of versitygw on the gateway; test/engines/s3_suite_misses.txt lists the cases that fail
	cd test/engines && $(PYTEST) -s s3_suite.py

test-cluster: sql ## real nodes in network namespaces: killed, frozen, cut off, wiped, filled, replaced; a bank whose totals are checked; needs root
	cd test/cluster && TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld $(GO) test -timeout 60m -count=1 -v ./...

cluster-tests: build
	cd test/cluster && TARN_BIN=$(CURDIR)/bin/tarn $(GOTEST) -count=1 $(SHORT) ./...

bench-cluster: build ## what a cluster costs and gives on this machine; writes docs/internals/benchmarks-cluster.md; needs root
	cd test/cluster && TARN_BIN=$(CURDIR)/bin/tarn $(GO) test -timeout 60m -count=1 -v -run '^TestMeasure$$' -measure ../../docs/internals ./...

steady: build ## three nodes for an hour, with ten appends a second: disk space, and what idle nodes use; needs root
	cd test/cluster && TARN_BIN=$(CURDIR)/bin/tarn $(GO) test -timeout 90m -count=1 -v -run '^TestSteady$$' -steady 1h ./...

scale: ## the tables of docs/internals/scale.md: placement, repair, nines, metadata, gossip; minutes, for 1,000 nodes
	cd bench && $(GO) run ./scale -write ../docs/internals/scale.md

lint: ## gofmt, vet, staticcheck, import order, documented exports, vocabulary
	@! gofmt -l . | grep . || { echo 'run: gofmt -w .'; exit 1; }
	$(GO) vet ./...
	cd cmd/tarn-sync && $(GO) vet ./...
	GOGC=200 $(GO) run $(STATICCHECK) $(CHECKS) ./...
	cd cmd/tarn-sync && GOGC=200 $(GO) run $(STATICCHECK) $(CHECKS) ./...
	$(GO) test -run 'TestImportOrder|TestExportedDocs' ./test/lint
	$(GO) run ./test/figures check

figures: ## sizes of functions, packages and binaries, and start-up time; BASE=commit adds a column for that commit
	@set -e; base=; \
	if [ -n '$(BASE)' ]; then \
	  base=$$(mktemp -d); trap 'git worktree remove --force '$$base EXIT; \
	  git worktree add --quiet --detach $$base '$(BASE)'; \
	fi; \
	$(GO) run ./test/figures -base "$$base" figures

# Go would look for a smaller input that reaches the same code for up to a
# minute, each time one reaches new code: all of FUZZTIME, for some targets.
fuzz: ## every fuzz target for FUZZTIME each
	@for pkg in $$($(GO) list ./...); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz'); do \
	    echo "== $$pkg $$target"; $(GO) test -run '^$$' -fuzz "^$$target$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 20x $$pkg || exit 1; \
	  done; \
	done

demo: build sql ## a guided tour; INPUT=path/to/files uses your own, ROWS=n changes the size
	@$(BUILD) bin/produce ./docs/demo/produce
	INPUT='$(INPUT)' ROWS='$(ROWS)' ./docs/demo/demo.sh

# With BASE there are no peers, so the benchmark program needs no cgo.
ifdef BASE
bench: sql
	cd bench && $(GO) build -o ../bin/tarn-compare . && \
	  TARN_BIN=$(CURDIR)/bin/tarn ../bin/tarn-compare -base '$(BASE)' -rows $(or $(ROWS),3000000) $(if $(WORK),-work '$(WORK)') $(BENCHFLAGS)
else
bench: sql ## side by side with the peers; WORK=name,… ROWS=n BENCHFLAGS=… narrow it down; BASE=COMMIT compares with the tarn of a commit instead
	cd bench && CGO_ENABLED=1 $(GO) build -o ../bin/tarn-bench . && \
	  TARN_BIN=$(CURDIR)/bin/tarn ../bin/tarn-bench $(if $(WORK),-work $(WORK)) $(if $(ROWS),-rows $(ROWS)) $(BENCHFLAGS)
	$(if $(ROWS),,cd bench && CGO_ENABLED=0 $(GO) run ./report)
	$(if $(ROWS)$(WORK),,$(MAKE) bench-system bench-encryption)
endif

bench-files: deps build bin/versitygw java-tools bin/jars/spark.installed bin/engines/installed ## the mount beside local Parquet files, the gateway beside plain servers, and iceberg-writes; WORK=name,… ROWS=n narrow it down; BENCHFLAGS=-fresh loads the lake again
	cd bench && CGO_ENABLED=1 $(GO) build -o ../bin/tarn-bench-files ./files
	$(if $(filter iceberg-writes,$(WORK)),,TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-files $(if $(WORK),-work $(WORK)) $(if $(ROWS),-rows $(ROWS)) $(BENCHFLAGS))
	$(if $(filter-out iceberg-writes,$(WORK)),,$(PYTHON_KIT) bin/engines/bin/python test/engines/bench_writes.py $(ROWS))

GROWTH_PAGE := docs/internals/benchmarks-growth.md
bench-growth: sql ## small operations with 100 times the segments or tables and with 10 million entries (10 GB), then concurrent writes; writes its page, unless WORK=regexp narrows it down
	cd bench && $(GO) build -o ../bin/tarn-bench-growth ./growth
ifneq ($(WORK),)
	TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-growth -work '$(WORK)' $(BENCHFLAGS)
else
	set -eo pipefail; { \
	  sed '/^<!-- results/q' $(GROWTH_PAGE); \
	  TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-growth $(BENCHFLAGS); \
	  printf '\n## Concurrent writes\n\n```\n'; \
	  for run in Updates:2000 Merge:5 UpsertBytes:100 Tables:2000; do \
	    TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld $(GO) test -run '^$$' -bench "^BenchmarkWrite$${run%:*}" -benchtime "$${run#*:}x" -timeout 30m ./daemon | \
	      tee bin/growth.log | grep -E '^Benchmark.*/op' | tr -s ' \t' ' ' || { cat bin/growth.log >&2; exit 1; }; \
	  done; \
	  echo '```'; \
	} | tee bin/growth.md; mv bin/growth.md $(GROWTH_PAGE)
endif

ENCRYPTION_PAGE := docs/internals/benchmarks-encryption.md
.PHONY: bench-encryption test-transit
bench-encryption: ## loads, warm scans and cold scans with and without encryption at rest; writes its page
	set -eo pipefail; mkdir -p bin; { sed '/^<!-- results/q' $(ENCRYPTION_PAGE); echo '```'; \
	  for run in load:9 'warm|cold:101'; do $(GO) test -run '^$$' -bench "^BenchmarkEncryption/($${run%:*})" -benchtime "$${run#*:}x" ./daemon | \
	    tee bin/encryption.log | grep 'ratio' | tr -s ' \t' ' ' || { cat bin/encryption.log >&2; exit 1; }; done; \
	  echo '```'; } | tee bin/encryption.md; mv bin/encryption.md $(ENCRYPTION_PAGE)

test-transit: ## a master key in a real HashiCorp Vault, which it installs with micromamba
	test -x $(SERVERS)/vault/bin/vault || micromamba create --quiet --yes --prefix $(SERVERS)/vault --channel conda-forge vault=2.0.1
	TARN_VAULT_BIN=$(SERVERS)/vault/bin/vault $(GO) test -count=1 -run TestTransitMasterKey ./daemon

OBJECTS_PAGE := docs/internals/benchmarks-objects.md
VIEWS_PAGE := docs/internals/benchmarks-views.md
.PHONY: bench-views test-views
bench-views: sql ## dashboard queries with and without materialized views on 100 million rows, and the upkeep of a view; writes its page, unless ROWS=n changes the size
	cd bench && $(GO) build -o ../bin/tarn-bench-views ./views
ifneq ($(ROWS),)
	TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-views -rows $(ROWS) $(BENCHFLAGS)
else
	set -eo pipefail; { sed '/^<!-- results/q' $(VIEWS_PAGE); TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-views $(BENCHFLAGS); } | tee bin/views.md; mv bin/views.md $(VIEWS_PAGE)
endif

test-views: build ## 10,000 random changes beside materialized views on three nodes that are killed, and 200 runs of a task with failing leaders; SEED=n is the first of 10 seeds; needs root
	cd test/cluster && TARN_BIN=$(CURDIR)/bin/tarn TARN_VIEW_CHANGES=10000 TARN_VIEW_SEED=$(or $(SEED),1) $(GO) test -count=1 -timeout 60m -parallel $(JOBS) -v -run TestViewsEqualTheirQueries .
	$(GO) test -count=1 -run TestTaskRunsOnce ./daemon/service/task

SEARCH_PAGE := docs/internals/benchmarks-search.md
.PHONY: bench-search test-search
SEARCH_ENV = $(PYTHON_KIT) TARN_DATA=$(abspath ../shared/data)
bench-search: build bin/python/search.installed ## bm25 beside tantivy, and vector search beside Faiss and LanceDB, which it installs; writes its page
	cd bench && $(GO) build -o ../bin/tarn-bench-search ./search
	set -eo pipefail; export $(SEARCH_ENV); { sed '/^<!-- results/q' $(SEARCH_PAGE); bin/tarn-bench-search -python bin/python/bin/python $(BENCHFLAGS); \
	  bin/python/bin/python test/search/bench_vectors.py; } | tee bin/search.md
	mv bin/search.md $(SEARCH_PAGE)

test-search: sql bin/python/search.installed ## text and vector search on every port and on three nodes; recall on real embeddings, and quality on the Cranfield collection; downloads a model
	cd test/e2e && CGO_ENABLED=1 $(SEARCH_ENV) $(GO) test -count=1 -v -run '^TestSearch' .
	$(SEARCH_ENV) $(PYTEST) -q -s test/search $(FLAGS)

.PHONY: test-torch test-feast bench-reader
test-torch: build bin/torch/installed ## training readers with a real DataLoader, and on three nodes; installs PyTorch's CPU build with micromamba
	LD_LIBRARY_PATH=$(CURDIR)/bin/torch/lib $(call PYTEST_IN,torch) -q test/training/test_torch.py test/training/test_cluster.py $(FLAGS)

test-feast: sql bin/feast/installed ## Feast over the PostgreSQL port; installs it
	$(call PYTEST_IN,feast) -q test/training/test_feast.py $(FLAGS)

bench-reader: build bin/python/installed ## training readers beside plain scans
	$(PYTHON_KIT) bin/python/bin/python test/training/bench_reader.py

bin/torch/installed:
	$(NEED_MICROMAMBA)
	micromamba create --quiet --yes --prefix $(CURDIR)/$(@D) --channel conda-forge pytorch-cpu=2.14.1 numpy pytest pip
	$(@D)/bin/pip install -q --disable-pip-version-check pyarrow
	touch $@

bin/feast/installed: | bin/python/bin/uv
	python3 -m venv --without-pip $(@D) && bin/python/bin/uv pip install -q --python $(@D) 'feast[postgres]==0.68.0' pytest
	touch $@

bin/python/search.installed: test/search/requirements.txt bin/python/installed | bin/python/bin/pip
	@test -d /usr/share/wordnet && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends wordnet-base >/dev/null; \
	else \
	  echo 'this needs WordNet: sudo apt-get install wordnet-base'; exit 1; \
	fi
	bin/python/bin/pip install -q --disable-pip-version-check -r $<
	touch $@

.PHONY: bench-objects
bench-objects: build bin/objects/bin/minio ## buckets beside MinIO, SeaweedFS and Garage, which it installs; a million objects; an object of 5 GiB (10 GB); writes its page, unless WORK=regexp narrows it down
	cd bench && $(GO) build -o ../bin/tarn-bench-objects ./objects
ifneq ($(WORK),)
	TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-objects -work '$(WORK)' $(BENCHFLAGS)
else
	set -eo pipefail; { sed '/^<!-- results/q' $(OBJECTS_PAGE); TARN_BIN=$(CURDIR)/bin/tarn bin/tarn-bench-objects $(BENCHFLAGS); } | tee bin/objects.md
	mv bin/objects.md $(OBJECTS_PAGE)
endif

bin/objects/bin/minio:
	$(NEED_MICROMAMBA)
	micromamba create --quiet --yes --prefix $(CURDIR)/bin/objects --channel conda-forge seaweedfs=4.18 minio-server garage

bench-system: ## the cost of the query log for small queries, of grants and row policies, of the system tables for an idle node, and of the console's pages in a large cluster (15 minutes)
	$(GO) test -run '^$$' -bench '^BenchmarkSystemQueryLog' -benchtime 10x ./daemon
	$(GO) test -run '^$$' -bench '^BenchmarkRights' -benchtime 20x ./daemon
	$(GO) test -run '^$$' -bench '^BenchmarkSystemIdle' -benchtime 1x ./daemon
	$(GO) test -run '^$$' -bench '^BenchmarkSystemConsole' -benchtime 5x ./daemon

bench-vaults: ## backup, restore and archive with a vault of 50 MB/s
	$(GO) test -run '^$$' -bench '^BenchmarkVault' -benchtime 1x -timeout 30m ./daemon

bench-tiers: sql ## storage tiers: the load of slow disks by moves, queries during moves, the cache for slow disks, and the bytes of the compact profile
	$(GO) test -run '^$$' -bench '^BenchmarkTier' -benchtime 1x -timeout 30m ./daemon
	cd bench && CGO_ENABLED=1 $(GO) build -o ../bin/tarn-bench . && \
	  TARN_BIN=$(CURDIR)/bin/tarn ../bin/tarn-bench -work compact-lines,compact-flights,compact-cremona,compact-retail -rows $(or $(ROWS),3000000)

# What a fresh machine lacks for the tests and tarn-sqld: a C compiler, for the
# race detector and for DuckDB.
.PHONY: deps
deps:
	@command -v gcc >/dev/null && command -v g++ >/dev/null && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  echo 'installing a C compiler'; apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq gcc g++ >/dev/null; \
	else \
	  echo 'this needs a C compiler: sudo apt-get install gcc g++'; exit 1; \
	fi

# The clients of test-sql. Without root, the tests of those that are missing are skipped.
PGJDBC  := /usr/share/java/postgresql.jar
CLIENTS := postgresql-client default-jdk-headless libpostgresql-jdbc-java
.PHONY: clients
clients: bin/python/bin/pip
	@command -v psql >/dev/null && command -v java >/dev/null && test -e $(PGJDBC) && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(CLIENTS) >/dev/null; \
	else \
	  echo 'to test psql and JDBC, too: sudo apt-get install $(CLIENTS)'; \
	fi
	bin/python/bin/pip install -q adbc-driver-manager adbc-driver-flightsql pyarrow pandas sqlalchemy 'psycopg[binary]'

# The drivers of test-drivers that test-sql does not need, and a PostgreSQL server to restore pg_dump's output into.
DRIVERS := nodejs npm postgresql
bin/drivers/installed: test/e2e/testdata/drivers/package.json | bin/python/bin/pip
	@command -v npm >/dev/null && ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(DRIVERS) >/dev/null; \
	else \
	  echo 'this needs Node.js and PostgreSQL: sudo apt-get install $(DRIVERS)'; exit 1; \
	fi
	bin/python/bin/pip install -q --disable-pip-version-check adbc-driver-postgresql adbc-driver-flightsql asyncpg django psycopg2-binary 'psycopg[binary]' pyarrow sqlalchemy
	mkdir -p bin/drivers && cp $< bin/drivers && npm install --silent --no-audit --no-fund --prefix bin/drivers
	touch $@

# Python tests start their nodes with the kit in test/kit/python. Cached bytecode saves seconds in each process.
REPORTS ?= bin/reports
PYTHON_KIT = TARN_BIN=$(CURDIR)/bin/tarn TARN_SQLD_BIN=$(CURDIR)/bin/tarn-sqld PYTHONDONTWRITEBYTECODE= \
  PYTHONPATH=$(CURDIR)/test/kit/python$(if $(filter python airflow,$(1)),,:$(CURDIR)/client/python)
# $(call PYTEST_IN,NAME) is pytest in the environment bin/NAME. Two of them have the package tarn as users install it.
PYTEST_IN = $(call PYTHON_KIT,$(1)) $(CURDIR)/bin/$(1)/bin/pytest -p tarnkit.plugin -p no:cacheprovider \
  -o tmp_path_retention_policy=failed
PYTEST = $(call PYTEST_IN,python)
PYTHON_SUITES = status=0; \
  $(PYTEST) $(1) --junitxml=$(REPORTS)/python-client.xml -q client/python/tests || status=1; \
  $(PYTEST) $(1) --junitxml=$(REPORTS)/python-engines.xml test/engines -m short --engines=duckdb || status=1; \
  exit $$status

.PHONY: python-short python-long test-python
python-short: ## the Python package, PyIceberg, DuckDB and boto3 on real nodes, after make sql; JUnit files go to REPORTS
	@usable() { python3 -c 'import ensurepip, sys, venv; sys.exit(sys.version_info < (3, 11))' 2>/dev/null; }; \
	if ! usable && [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq python3-venv >/dev/null || exit 1; \
	fi; \
	if ! usable; then \
	  echo 'SKIP: needs Python 3.11 or later with its venv module: sudo apt-get install python3-venv'; exit 0; \
	fi; \
	$(MAKE) --silent bin/python/installed || exit 1; \
	$(call PYTHON_SUITES,--short)

python-long: sql bin/python/long.installed ## python-short, and the tests with notebooks, mypy, matplotlib and Polars
	@export MYPY_CACHE_DIR=$(CURDIR)/bin/python/mypy; $(call PYTHON_SUITES,)

test-python: sql bin/python/long.installed ## all tests of the Python package; FLAGS='-k NAME' narrows them down
	MYPY_CACHE_DIR=$(CURDIR)/bin/python/mypy $(PYTEST) -q client/python/tests $(FLAGS)

PYTHON_PACKAGE := client/python/pyproject.toml $(wildcard client/python/*.md client/python/tarn/*.*)
bin/python/installed: test/kit/python/requirements.txt $(PYTHON_PACKAGE) | bin/python/bin/uv
	bin/python/bin/uv pip install -q --python bin/python --no-deps --reinstall-package tarn -r $< ./client/python
	touch $@

bin/python/long.installed: bin/python/installed
	bin/python/bin/uv pip install -q --python bin/python './client/python[pandas,polars]' mypy nbclient ipykernel matplotlib
	touch $@

.PHONY: test-airflow
test-airflow: sql bin/airflow/installed ## the example DAG in a real Airflow, which it installs, with a task that is killed twice
	cd client/python && $(call PYTEST_IN,airflow) -q tests/test_airflow.py

bin/airflow/installed: client/python/tests/requirements-airflow.txt client/python/pyproject.toml $(wildcard client/python/tarn/*.*) | bin/python/bin/uv
	python3 -m venv --without-pip $(@D) && bin/python/bin/uv pip install -q --python $(@D) --reinstall-package tarn -r $< ./client/python
	touch $@

# The system's pip, if there is one, saves the seconds in which ensurepip installs another.
INSTALL_UV := install -q --disable-pip-version-check uv==0.13.15
bin/python/bin/uv: | bin/python/pyvenv.cfg
	python3 -m pip --python bin/python $(INSTALL_UV) 2>/dev/null || \
	  { $(MAKE) bin/python/bin/pip && bin/python/bin/pip $(INSTALL_UV); }

bin/python/bin/pip: | bin/python/pyvenv.cfg
	python3 -m venv bin/python

bin/python/pyvenv.cfg:
	@python3 -c 'import ensurepip' 2>/dev/null && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq python3-venv >/dev/null; \
	else \
	  echo 'this needs virtual environments of Python: sudo apt-get install python3-venv'; exit 1; \
	fi
	python3 -m venv --without-pip bin/python

.PHONY: test-console console-pictures
PICTURES ?= bin/console/pictures
test-console: build bin/console/installed bin/python/installed ## the console in Chromium, on three nodes, with axe-core; installs both, and writes screenshots to bin/console/pictures
	NODE_PATH=$(CURDIR)/bin/console/node_modules PICTURES=$(abspath $(PICTURES)) $(PYTEST) -q -s test/console

console-pictures: test-console ## replaces the console's screenshots in the README and the docs
	for picture in docs/guides/console/*.png; do cp $(PICTURES)/$${picture##*/} $$picture || exit 1; done

.PHONY: test-login
KEYCLOAK_VERSION = 26.7.3
KEYCLOAK = bin/keycloak/keycloak-quarkus-dist-$(KEYCLOAK_VERSION).tar.gz
test-login: sql bin/console/installed bin/python/installed $(KEYCLOAK) ## logins at a real Keycloak, with Chromium, a mount, psql and Python; installs them
	NODE_PATH=$(CURDIR)/bin/console/node_modules PYTHON=$(CURDIR)/bin/python/bin/python KEYCLOAK=$(CURDIR)/$(KEYCLOAK) $(PYTEST) -q -s test/login

LOGIN_TOOLS = $(if $(shell command -v mvn),,maven default-jre-headless) $(if $(shell command -v psql),,postgresql-client) $(if $(shell command -v curl),,curl)
$(KEYCLOAK):
	@test -z '$(strip $(LOGIN_TOOLS))' && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(LOGIN_TOOLS) >/dev/null; \
	else \
	  echo 'this needs Java, Maven, psql and curl: sudo apt-get install $(LOGIN_TOOLS)'; exit 1; \
	fi
	mkdir -p $(@D) && cd $(@D) && mvn -q -B dependency:copy -Dartifact=org.keycloak:keycloak-quarkus-dist:$(KEYCLOAK_VERSION):tar.gz -DoutputDirectory=.

# Debian's npm conflicts with other builds of Node.js, so only missing programs are installed.
BROWSER_TOOLS = $(if $(shell command -v chromium),,chromium fonts-inter) $(if $(shell command -v npm),,nodejs npm)
bin/console/installed: test/console/package.json
	@test -z '$(strip $(BROWSER_TOOLS))' && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(BROWSER_TOOLS) >/dev/null; \
	else \
	  echo 'this needs Chromium and Node.js: sudo apt-get install $(BROWSER_TOOLS)'; exit 1; \
	fi
	mkdir -p bin/console && cp $< bin/console && npm install --silent --no-audit --no-fund --prefix bin/console
	touch $@

# A package's version must sort: 0.1.0+5.g1a2b3c4 is five commits after the tag v0.1.0.
PACKAGE_VERSION = $(shell { git describe --tags --match 'v[0-9]*' --dirty 2>/dev/null || \
  echo "v0.0.0-$$(git rev-list --count HEAD)-g$$(git describe --always --dirty --exclude '*')"; } | sed -E 's/^v//; s/-([0-9]+)-g/+\1.g/; s/-dirty/.dirty/; s/^([0-9.]+)\.dirty/\1+dirty/')
PACKAGES ?= bin/packages
.PHONY: packages
packages: VERSION = $(PACKAGE_VERSION)
packages: sql sync bin/nfpm ## a tarball, a .deb and an .rpm in bin/packages; VERSION=0.2.0 sets their version
	deploy/package/build.sh '$(VERSION)' '$(PACKAGES)'

bin/nfpm:
	GOBIN=$(CURDIR)/bin $(GO) install $(NFPM)

DEPLOY_TOOLS := debootstrap iproute2 jq openssh-client systemd-container
.PHONY: test-deploy deploy-tools
test-deploy: bin/deploy/root bin/deploy/promtool bin/deploy/ansible/installed ## the packages and the Ansible role on four machines that boot systemd: install, upgrade under load, remove; needs root
	for version in 1.0.0 1.0.1; do $(MAKE) packages VERSION=$$version PACKAGES=bin/deploy/packages || exit 1; done
	test/deploy/deploy.sh

deploy-tools:
	@[ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null || { echo 'this needs root, on Debian or Ubuntu'; exit 1; }
	@dpkg -s $(DEPLOY_TOOLS) >/dev/null 2>&1 || \
	  { apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $(DEPLOY_TOOLS) >/dev/null; }

bin/deploy/root: | deploy-tools
	test/deploy/debootstrap.sh $@

# Unpacked, because installing the package would start a Prometheus server. Newer releases have a package promtool.
bin/deploy/promtool: | deploy-tools
	mkdir -p $@.partial && cd $@.partial && { apt-get download -qq promtool 2>/dev/null || apt-get download -qq prometheus; } && dpkg-deb -x *.deb .
	mv $@.partial/usr/bin/promtool $@ && rm -r $@.partial

bin/deploy/ansible/installed: | bin/python/bin/pip
	python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check 'ansible-core==2.19.*'
	touch $@

# The tools of test-tools. The files with versions say which ones work together.
TOOLS := chromium odbc-postgresql unixodbc
.PHONY: tools
tools: bin/tools/installed
	@dpkg -s $(TOOLS) >/dev/null 2>&1 && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(TOOLS) >/dev/null; \
	else \
	  echo 'to test ODBC and charts, too: sudo apt-get install $(TOOLS)'; \
	fi
	python3 -m venv bin/superset && bin/superset/bin/pip install -q -r test/e2e/testdata/superset/requirements.txt

bin/tools/installed: test/e2e/testdata/tools.txt | bin/python/bin/pip
	python3 -m venv $(@D) && $(@D)/bin/pip install -q --disable-pip-version-check -r $<
	touch $@

# The readers of test-files. The files with versions say which ones the list of their limits is for.
READERS := default-jre-headless nodejs npm python3-venv
bin/readers/installed: test/e2e/testdata/files/requirements.txt test/e2e/testdata/files/package.json
	@command -v java >/dev/null && command -v npm >/dev/null && python3 -c 'import ensurepip' 2>/dev/null && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(READERS) >/dev/null; \
	else \
	  echo 'this needs Java, Node.js and virtual environments of Python: sudo apt-get install $(READERS)'; exit 1; \
	fi
	python3 -m venv bin/readers && bin/readers/bin/pip install -q --disable-pip-version-check -r test/e2e/testdata/files/requirements.txt
	cp test/e2e/testdata/files/package.json bin/readers && npm install --silent --no-audit --no-fund --prefix bin/readers
	touch $@

# The engines of test-engines. The files with versions are complete. uv installs them in half the time of pip.
bin/engines/installed: test/kit/python/requirements.txt test/engines/requirements.txt | bin/python/bin/uv
	python3 -m venv --without-pip $(@D) && bin/python/bin/uv pip install -q --python $(@D) --no-deps $(addprefix -r ,$^)
	touch $@

# Without root, the tests that need a missing program are skipped.
ENGINE_TOOLS := fuse3 openssl rclone restic
.PHONY: engine-tools
engine-tools:
	@command -v fusermount3 >/dev/null && command -v openssl >/dev/null && command -v rclone >/dev/null && command -v restic >/dev/null && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(ENGINE_TOOLS) >/dev/null; \
	else \
	  echo 'to test rclone, restic, TLS and copies of a mount, too: sudo apt-get install $(ENGINE_TOOLS)'; \
	fi

# Spark, Trino, and Iceberg's clients in Java and Go. Their versions are in test/engines/jars and test/engines/iceberg-go.
JAVA_TOOLS := default-jdk-headless maven
JAVA25     ?= $(firstword $(wildcard /usr/lib/jvm/*-25-*/bin/java))
.PHONY: jvm-engines java-tools
jvm-engines: java-tools bin/iceberg-go
	@if command -v mvn >/dev/null && command -v javac >/dev/null; then \
	  $(MAKE) --silent $(patsubst %,bin/jars/%.installed,iceberg iceberg-kit flink-iceberg spark $(if $(JAVA25),trino trino-iceberg)); \
	fi
	@$(if $(JAVA25),mkdir -p bin/jars && ln -sf $(abspath $(JAVA25)) bin/jars/java25,echo 'to test Trino too: install JDK 25 and set JAVA25=JDK/bin/java')

java-tools:
	@command -v mvn >/dev/null && command -v javac >/dev/null && exit 0; \
	if [ "$$(id -u)" = 0 ] && command -v apt-get >/dev/null; then \
	  apt-get update -qq && DEBIAN_FRONTEND=noninteractive apt-get install -y -qq $(JAVA_TOOLS) >/dev/null; \
	else \
	  echo 'to test Spark, Trino and the Java client of Iceberg, too: sudo apt-get install $(JAVA_TOOLS)'; \
	fi

bin/jars/%.installed: test/engines/jars/%/pom.xml test/engines/jars/pom.xml
	rm -rf bin/jars/$*
	mvn --batch-mode --quiet -f test/engines/jars -pl $* -Dto=$(CURDIR)/bin/jars validate
	touch $@

# A dependency of iceberg-go does not compile with the tag arrow_json_stdlib.
bin/iceberg-go: $(wildcard test/engines/iceberg-go/*)
	cd test/engines/iceberg-go && $(GO) build -tags netgo,osusergo -o $(CURDIR)/$@ .

clean: ## what builds and demos leave
	rm -rf bin demo-lake

help: ## this list
	@grep -hE '^[a-z0-9-]+:.*## ' $(MAKEFILE_LIST) | sed 's/:.*## /\t/' | expand -t 16
