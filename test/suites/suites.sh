#!/usr/bin/env bash
# The test suites, one function for each. Start them through the Makefile, which builds the programs first:
#
#   make test SUITE=e2e FLAGS='-run TestKill'
#   make integration SUITE=kafka SHORT=1
#
# SHORT selects the smallest form of a suite, and FLAGS goes to go test or pytest. The program in this folder runs the
# script once for each suite, and prints the summary. Without an argument, the script lists the integration suites.
set -euo pipefail
cd "$(dirname "$0")/../.."

# The packages whose tests run whole nodes. They are the slowest, and start first.
node_packages=(./test/node ./test/sim ./daemon/service/{bucket,matview,task} ./daemon/port/kafka ./daemon/catalog/rights)

concurrent_packages=(
  ./client ./internal/client/{rpc,lease} ./fuse{,/staging}
  ./tiering{,/blockcache,/vault} ./internal/{job,progress,share} ./format/files/source/pipe
  ./daemon/{auth,catalog/replica,sql/sidecar} ./daemon/port/{flight,gateway} ./daemon/cluster/{gossip,peer}
  ./daemon/query/{ordered,quota} ./daemon/storage/{repair,shards} ./daemon/write/{ingest,merge,transaction}
  ./daemon/write/{commit,conflict,group,owner,pipeline,segment}
)

## The suites of make test, which need no peer but DuckDB and Python

suite_unit() { GOGC=300 go_test . -parallel "$jobs" "${node_packages[@]}" ./...; }

suite_e2e() {
  test/install.sh tmux || true # otherwise the tests of the shell are skipped
  e2e . -parallel "$jobs"
}

suite_nodes() { go_test test/cluster -count=1 ./...; }

suite_topics() { go_test test/kafka -count=1 .; }

suite_replicas() { go_test cmd/tarn-sync -count=1 -parallel 2 ./... "$@"; }

suite_sqld() { duckdb_test cmd/tarn-sqld ./...; }

suite_python() {
  if ! test/install.sh venv; then
    echo 'SKIP: needs Python 3.11 or later with its venv module: sudo apt-get install python3-venv'
    return
  fi
  need "$(size python notebooks)"
  pytest python ${SHORT:+--short} client/python/tests
  pytest python ${SHORT:+--short} test/engines -m short --engines=duckdb
}

# All other suites run the programs of bin/test.
suite_released() {
  make --silent sql sync
  TARN_BIN=$bin/tarn TARN_SQLD_BIN=$bin/tarn-sqld go_test test/e2e -count=1 ./released
}

# Other tests use the best kernels that the CPU has.
suite_kernels() {
  for tier in scalar avx2; do
    TARN_KERN=$tier go_test . -count=1 -short -run "$(size 'RoundTripEveryType|Chains|View' .)" ./format
    TARN_KERN=$tier go_test . -count=1 -short -skip "$(size 'Flipped|Damage' '')" ./format/codec
  done
}

suite_harness() { go_test bench ./...; }

## The suites of make race, make long, make soak and make fuzz

suite_race-libraries() {
  race_test "${concurrent_packages[@]}"
  race_test -run '^Test(ManyGroups|SortInPartitions|ColdAnswers|ColdScanStops)$' ./daemon/query/scan
}

suite_race-workload() { race_test -run '^TestMixedWorkload$' ./test/node; }

suite_race-all() { race_test "${node_packages[@]}" ./...; }

suite_plain() {
  export GOEXPERIMENT=
  "$GO" vet ./...
  go_test . -short ./format{,/codec,/ivf,/kern/...}
}

suite_soak() {
  go_test test/cluster -count=1 -run '^TestSoakFindsViolations$' .
  ((status == 0)) || return 0
  local isolated=() # in its own network, the soak can drop packets
  if unshare --net true 2>/dev/null; then isolated=(-exec 'unshare --net'); fi
  TARN_SOAK_FOR=${FOR:-90m} TARN_SOAK_SEED=${SEED:-} \
    go_test test/cluster -count=1 -timeout 0 "${isolated[@]}" -run '^TestSoak$' .
}

suite_fuzz() {
  fuzz_module .
  fuzz_module cmd/tarn-sync
  CGO_ENABLED=1 fuzz_module cmd/tarn-sqld
}

# Without a limit, Go would spend up to a minute on minimizing each input that reaches new code.
fuzz_module() (
  cd "$1"
  for package in $("$GO" list ./...); do
    for target in $("$GO" test -list '^Fuzz' "$package" | grep '^Fuzz'); do
      echo "== $package $target"
      "$GO" test -run '^$' -fuzz "^$target\$" -fuzztime "${FOR:-30s}" -fuzzminimizetime 20x "$package"
    done
  done
)

## The suites of make integration

suite_cluster() { ## nodes in network namespaces that are killed, frozen, cut off, wiped and filled; needs root
  suite_nodes
}

suite_cuts() { ## silent drops on each link and node under load on all ports; FOR=2m each, CUT=name; needs root
  TARN_CUT_FOR=${FOR:-$(size 25s 2m)} TARN_CUT=${CUT:-$(size calls-to-leader '')} \
    go_test test/cluster -run '^$' -bench SilentCuts -benchtime 1x .
}

suite_isolation() { ## Hermitage beside PostgreSQL; random transactions on three nodes with faults, FOR=20m; needs root
  need postgres
  SHORT='' e2e '^TestAnomalies$'
  TARN_ISOLATION_FOR=${FOR:-$(size 10s 20m)} go_test test/cluster -count=1 -run '^TestRandomTransactions$' .
}

suite_aged() { ## the restore drill, a join and a replacement on 100,000 segments; each procedure of docs/operations
  if [ -n "${SHORT:-}" ]; then
    TARN_AGED=small go_test test/cluster -count=1 -run '^TestAged(Drill|Join)' .
    return
  fi
  TARN_AGED=small go_test test/cluster -count=1 -run '^TestAgedProcedures' .
  TARN_AGED=large TARN_TUNING=production TARN_PATIENCE=30m go_test test/cluster -count=1 -run '^TestAged(Drill|Join)' .

  # These benchmarks fail beyond their limits of time and memory.
  go_test test/cluster -run '^$' -bench Failover -benchtime 1x .
  go_test . -run '^$' -bench RoutineOperations -benchtime 20x ./daemon/service/backup
  go_test . -run '^$' -bench LargeRestore -benchtime 1x ./daemon/service/backup
}

suite_upgrade() { ## two builds under load: upgrade, roll back, upgrade, finalize; the old build then refuses the lake
  TARN_UPGRADE=1 go_test test/cluster -count=1 -run '^TestUpgrade' .
}

suite_kill() { ## kill -9 during appends, 200 times
  TARN_KILL_ROUNDS=$(size 3 200) e2e TestKill
}

suite_fuzz-node() { ## random requests to all ports of a node with little memory; FOR=10m, SEED=n
  TARN_FUZZ_FOR=${FOR:-$(size 2s 10m)} TARN_FUZZ_SEED=${SEED:-} e2e TestFuzzNode
}

suite_fuzz-user() { ## an ordinary user's random and hostile statements on three nodes; FOR=20m, SEED=n
  TARN_FUZZ_FOR=${FOR:-$(size 2s 20m)} TARN_FUZZ_SEED=${SEED:-} e2e 'TestFuzzUser|TestCanceledStatementsEnd' -parallel 1
}

suite_views() { ## materialized views under 10,000 changes and killed nodes, and tasks; SEED=n; needs root
  TARN_VIEW_CHANGES=$(size 60 10000) TARN_VIEW_SEED=${SEED:-1} \
    go_test test/cluster -count=1 -parallel "$jobs" -run TestViewsEqualTheirQueries .
  go_test . -count=1 -run TestTaskRunsOnce ./daemon/service/task
}

suite_deploy() { ## the packages and the Ansible role, on four machines that boot systemd; needs root
  need machines ansible promtool
  for version in 1.0.0 1.0.1; do
    make packages VERSION=$version PACKAGES=bin/deploy/packages
  done
  test/deploy/deploy.sh
  echo 'PASS: deploy.sh'
}

suite_release() { ## make release twice, with the same bytes; SHORT=1 shares the build cache, and omits the laptops
  need nfpm hatchling package-readers
  test/deploy/release.sh
  echo 'PASS: release.sh'
}

suite_platforms() { ## tarn compiled for macOS, Windows and arm64; an arm64 node under qemu-user, on a lake of amd64
  need qemu
  for target in linux/arm64 darwin/arm64 windows/amd64; do
    GOOS=${target%/*} GOARCH=${target#*/} "$GO" build -o "$bin/platforms/$target/" ./cmd/tarn
    GOOS=${target%/*} GOARCH=${target#*/} "$GO" build ./client
  done
  TARN_ARM64_BIN=$bin/platforms/linux/arm64/tarn go_test . -count=1 ./test/platforms
}

suite_mount() { ## DuckDB, ClickHouse and pandas on a mount, beside commits and killed nodes
  need clickhouse pandas
  TARN_MOUNT_QUERIES=$(size 6 200) e2e 'Mount'
  TARN_MOUNT_FOR=${FOR:-$(size 1m 20m)} e2e TestMountSoak
}

suite_files() { ## the files of a mount in DuckDB, ClickHouse, pandas, Polars, pyarrow, Spark, Go and JavaScript
  need readers
  e2e '^TestFiles'
}

suite_sql() { ## TPC-H, SSB and TPC-DS beside DuckDB, at SCALE=1; psql, psycopg, pandas, JDBC and ADBC
  need sql-clients
  export TARN_SQL_SCALE=${SCALE:-$(size '' 1)}
  e2e 'TestSQLSuites|TestEverydaySQL|TestSQLOnThreeNodes|TestClient|TestPsql'
}

suite_differential() { ## random statements beside DuckDB and PostgreSQL; FOR=20m; TARN_DIFF_SEED=n replays one run
  [ -n "${TARN_DIFF_SEED:-}" ] || export TARN_DIFF_FOR=${FOR:-$(size 2s 20m)}
  e2e '^TestDifferential(Statements|Postgres)$' -parallel 1 -timeout 24h
}

suite_differential-tiers() { ## expressions, aggregates and joins beside DuckDB, with scalar and AVX2 kernels
  local all='Differential|DifferentialStatements|Expressions|AggregateTypes|Shapes|Pushdown|SemiJoinReduction'
  for tier in scalar avx2; do
    TARN_KERN=$tier e2e "^Test($(size Differential "$all"))\$"
  done
}

suite_spill() { ## a sort, a group and a join over ten times the memory limit; needs 8 GiB of disk space
  TARN_SPILL_MIB=$(size '' 2560) e2e '^TestSpill$'
}

suite_drivers() { ## every type as a parameter in eight drivers; Django and pg_dump
  need drivers postgres
  e2e '^TestDriver'
}

suite_go-library() { ## the Go guide's programs with plain go build, while a node is killed; parameters beside pgx
  need postgres
  TARN_PLAIN_BUILD=1 e2e '^TestGo(Guide|Parameters)'
}

suite_dbt() { ## dbt's models and snapshots, built twice; two runs of one model at once
  need dbt
  e2e '^TestDBT(Overlap)?$'
}

suite_warehouse() { ## Alembic, dlt, pandas' to_sql, Ibis, DuckDB's extension postgres, and dbt's tests for adapters
  need warehouse
  pytest warehouse test/warehouse ${SHORT:+--short -k 'not dbt or PersistDocs or ModelConstraints'}
}

suite_tools() { ## ODBC and Apache Superset (1.2 GiB); PICTURE=docs/guides/superset.png renews the screenshot
  need dbt odbc
  [ -n "${SHORT:-}" ] || need superset
  TARN_PICTURE=${PICTURE:+$(realpath -m "$PICTURE")} e2e "$(size TestODBC 'TestODBC|TestSuperset')"
}

suite_engines() { ## Spark, Trino, Flink, ClickHouse, DuckDB, Iceberg's libraries and S3 clients on the gateway
  need engines s3-clients spark iceberg trino
  cd test/engines
  pytest engines ${SHORT:+--short -m short}
}

suite_s3() { ## vaults on a real S3 server, with network faults
  need versitygw
  go_test . -count=1 ./tiering/vault/...
  go_test . -count=1 -run '^(TestBucketVault|TestCopyWithRemote)$' ./test/node
}

suite_s3-conformance() { ## versitygw's conformance suite on the gateway
  need versitygw python
  cd test/engines
  pytest python -s s3_suite.py
}

suite_s3-applications() { ## mc beside MinIO, django-storages, presigned links, and uploads from Chromium
  need applications browser
  pytest applications test/applications
}

suite_copy() { ## a COPY of OBJECTS=50000 objects from a bucket and from MinIO, with two kills
  need object-stores
  TARN_COPY_OBJECTS=${OBJECTS:-$(size '' 50000)} e2e '^TestCopyLoadsEachObjectOnce$'
}

suite_kafka() { ## Kafka's clients, Streams, Debezium, Flink, Spark and rsyslog; faults; beside Apache Kafka
  need kafka kafka-clients platformatic rsyslog postgres
  go_test test/kafka -count=1 -run "$(size 'TestAgreesWithKafka|TestLibrdkafka|TestConfluentKafka' .)" .
}

suite_payloads() { ## GitHub's webhook examples through a typed topic, shuffled
  need payloads
  go_test . -count=1 -run '^TestWebhookExamples$' ./daemon/port/kafka
}

suite_sync() { ## replicas of PostgreSQL 18 and MySQL 8.4 and 9: random tables and queries, 50 kills, Wagtail
  need databases
  [ -n "${SHORT:-}" ] || need wagtail
  suite_replicas -run "$(size 'TestPostgresLifecycle|TestMySQLTypes' .)"
}

suite_airflow() { ## the example DAG in Airflow, with a task that is killed twice
  need airflow
  cd client/python
  pytest airflow tests/test_airflow.py
}

suite_search() { ## text and vector search on every port, and their quality on real data; downloads a model
  need search
  e2e '^TestSearch'
  pytest python -s test/search ${SHORT:+-k hybrid}
}

suite_torch() { ## training readers with PyTorch's DataLoader, also on three nodes
  need torch
  pytest torch test/training/test_torch.py test/training/test_cluster.py
}

suite_feast() { ## Feast on the PostgreSQL port
  need feast
  pytest feast test/training/test_feast.py
}

suite_console() { ## the console in Chromium, with axe-core; UPDATE=1 renews the screenshots in docs
  need browser python
  PICTURES=$bin/console/pictures pytest python -s test/console
  if [ -z "${UPDATE:-}" ] || ((status != 0)); then return; fi
  for picture in docs/guides/console/*.png; do
    cp "$bin/console/pictures/${picture##*/}" "$picture"
  done
}

suite_login() { ## logins at Keycloak, from Chromium, a mount, psql and Python
  need browser python keycloak
  PYTHON=$bin/python/bin/python pytest python -s test/login
}

suite_transit() { ## a master key in HashiCorp Vault
  need vault
  go_test . -count=1 -run TestTransitMasterKey ./test/node
}

## Helpers. A failed test sets status, and does not stop the rest of its suite.

# size SHORT LONG
size() { if [ -n "${SHORT:-}" ]; then echo "$1"; else echo "$2"; fi; }

# need NAME… installs peers, and exports their locations.
need() {
  local variables variable
  variables=$(test/install.sh "$@")
  while IFS= read -r variable; do
    [ -z "$variable" ] || export "${variable?}"
  done <<<"$variables"
}

# go_test MODULE ARGUMENT…
go_test() {
  "$GO" test -C "$1" -json -p "$jobs" -timeout "$(size 60m 120m)" ${SHORT:+-short} "${@:2}" "${flags[@]}" || status=1
}

# duckdb_test is go_test for a module that links DuckDB. The linker gold needs half the time.
duckdb_test() {
  local linker=()
  if command -v ld.gold >/dev/null; then linker=(-ldflags=-extldflags=-fuse-ld=gold); fi
  CGO_ENABLED=1 go_test "$1" -count=1 "${linker[@]}" "${@:2}"
}

# e2e PATTERN ARGUMENT…
e2e() { duckdb_test test/e2e -run "$@" .; }

# The race detector runs on the plain build, so two sets of flags cover all three builds.
race_test() {
  need compiler
  GOEXPERIMENT='' CGO_ENABLED=1 go_test . -race -short "$@"
}

# pytest ENVIRONMENT ARGUMENT…. Cached bytecode saves seconds in each process.
pytest() {
  export TARN_BIN=$bin/test/tarn TARN_SQLD_BIN=$bin/test/tarn-sqld PYTHONDONTWRITEBYTECODE=
  "$bin/$1/bin/pytest" -q -p tarnkit.plugin -p no:cacheprovider \
    -o tmp_path_retention_policy=failed --junitxml="$REPORTS/$((++pytest_runs)).xml" "${@:2}" "${flags[@]}" || status=1
}

# shm_is_usable reports whether /dev/shm has 4 GiB free, and may hold programs.
shm_is_usable() {
  local free options
  read -r free options < <(findmnt -bnT /dev/shm -o AVAIL,OPTIONS 2>/dev/null | tail -1) || return
  ((free >= 2 ** 32)) && [[ $options != *noexec* ]]
}

if (($# == 0)); then
  echo 'make integration SUITE=name [SHORT=1] runs one of these suites, and installs what it needs:'
  sed -n 's/^suite_\(.*\)() { ## /  \1\t/p' test/suites/suites.sh | expand -t 22
  exit
fi
if ! declare -F "suite_$1" >/dev/null; then
  echo "there is no suite '$1'; the suites are: $(compgen -A function suite_ | sed 's/^suite_//' | xargs)"
  exit 2
fi

umask 022 # Tarn refuses to keep files below a directory that other users can write to
bin=$PWD/bin
jobs=$(($(nproc) + 1)) # one more than the cores, because some tests wait
status=0
pytest_runs=0
mapfile -t flags < <(xargs -r printf '%s\n' <<<"${FLAGS:-}") # splits at blanks outside quotes
if [ -n "${IN_MEMORY:-}" ] && shm_is_usable; then export TMPDIR=/dev/shm; fi

"suite_$1"
exit $status
