#!/usr/bin/env bash
# A guided tour of Tarn: starts a node in ./demo-lake, loads files, runs queries,
# mounts the tables, and shows every command with its real output.
#
#   INPUT=path   CSV, NDJSON, JSON, Parquet, Avro or Arrow files to use, one table
#                per directory or name; default: files of an example shop
#   ROWS=n       total number of rows of the example shop
#
# On a terminal the node runs until Ctrl-C. Elsewhere the tour ends automatically. In
# both cases the script stops the node, unmounts, and removes its directory.
set -euo pipefail
cd "$(dirname "$0")/../.."

input=${INPUT:-}
rows=${ROWS:-2000000}
lake=demo-lake
mnt=$lake/mnt
bin=$PWD/bin/tarn
server= broker= mount= made= started=$SECONDS
interrupted=130 # the exit status of Ctrl-C: 0 once the tour is over

main() {
  check_arguments
  make_lake
  trap 'exit $interrupted' INT TERM HUP
  trap clean_up EXIT
  start_node
  if [ -n "$input" ]; then
    own_tour
  else
    shop_tour
  fi
  look_at_files
  say "That was the tour, in $((SECONDS - started)) seconds."
  interrupted=0
  stay_up
}

# --- the tour of the example shop ------------------------------------------

shop_tour() {
  say "Example files of a shop: $rows rows of products, orders, order lines and clicks."
  run "tarn generate $lake/input --rows $rows --file-rows $((rows / 10 + 1))"
  local right
  right=$(sed -n 's/^correct result: //p' "$lake/output")

  say 'Load the files. Each is one commit. Types are inferred: money is a decimal, not a float.'
  run "tarn ingest products    $lake/input/products    --create --sort-by product_id"
  run "tarn ingest orders      $lake/input/orders      --create --partition-by 'month(ordered_at)' --sort-by ordered_at --key monday"
  run "tarn ingest order_lines $lake/input/order_lines --create --partition-by 'month(ordered_at)' --sort-by product_id"
  run "tarn ingest clicks      $lake/input/clicks      --create --partition-by 'month(at)' --sort-by at"
  run 'tarn table list'

  say 'A command with --key can be repeated: it adds nothing twice.'
  run "tarn ingest orders $lake/input/orders --key monday"

  say 'A query whose correct result the generator has printed:'
  run "tarn query --output csv 'SELECT count(*), sum(total), count(return_of), count(*) - count(customer_id) FROM orders'"
  [ "$(tail -n 1 "$lake/output")" = "$right" ] || die "the result must be $right"
  say "The result is correct: $right. More queries:"
  run "tarn query 'SELECT country, count(*) AS orders, sum(total) AS revenue FROM orders GROUP BY country ORDER BY revenue DESC LIMIT 5'"
  run "tarn scan clicks --where \"page LIKE '/p/%' AND referrer IS NOT NULL\" --select 'at, page, device, shown' --limit 3"

  if [ -x "$bin-sqld" ]; then
    say 'A join:'
    run "tarn query 'SELECT p.category, count(*) AS sold, sum(l.quantity * l.unit_price) AS revenue FROM order_lines l JOIN products p USING (product_id) GROUP BY ALL ORDER BY revenue DESC LIMIT 5'"
  fi

  say 'Search by words and by vectors:'
  run "tarn query \"SELECT name FROM products ORDER BY bm25(name, 'wool throw') DESC LIMIT 3\""
  run "tarn query 'CREATE TABLE v AS SELECT name, [price, weight_kg]::FLOAT[2] AS v FROM products WHERE weight_kg > 0'"
  run "tarn query 'SELECT name FROM v ORDER BY approx_distance(v, [40, 1]) LIMIT 3'"

  say 'What a query reads, and what it skips:'
  run "tarn query --explain \"SELECT count(*), sum(total) FROM orders WHERE ordered_at >= TIMESTAMP '2025-12-01 00:00:00'\""
  time_travel orders total
  if [ -x "${bin%/*}/produce" ]; then show_events; fi
}

show_events() {
  say 'A table can be a Kafka topic. Any Kafka client can send its events; bin/produce is like kcat -P.'
  run "tarn query \"CREATE TABLE payments (id BIGINT PRIMARY KEY, total DECIMAL(9,2)) WITH (topic = 'json', changes = '7 days')\""
  run "printf '%s\\n' '{\"id\": 1, \"total\": 19.90}' '{\"id\": 2, \"total\": 5}' | bin/produce $broker payments"
  say 'An event is an upsert. A new field adds a column, and an event that does not fit is kept with its reason.'
  run "printf '%s\\n' '{\"id\": 2, \"total\": 7.50, \"method\": \"card\"}' '{\"id\": 3, \"total\": \"free\"}' | bin/produce $broker payments"
  run "tarn query 'SELECT * FROM payments ORDER BY id'"
  run "tarn query 'SELECT decode(value) AS value, reason FROM payments\$rejects'"
  say "The table's change feed:"
  run 'tarn changes payments --since 1'
}

# --- the tour of the user's own files --------------------------------------

own_tour() {
  say "Your files: $input"
  group_files
  local table loaded=()
  for table in "${!files_of[@]}"; do
    local list
    mapfile -t list <<<"${files_of[$table]}"
    if ingest_own "$table" "${list[@]}"; then loaded+=("$table"); fi
  done
  [ ${#loaded[@]} -gt 0 ] || die 'none of the files could be loaded'
  run 'tarn table list'
  for table in "${loaded[@]:0:5}"; do
    say "The table $table:"
    run "tarn table show $table"
    run "tarn scan $table --limit 5"
    run "tarn query 'SELECT count(*) FROM \"$table\"'"
    run "tarn query --explain 'SELECT count(*) FROM \"$table\"'"
    time_travel "$table"
  done
}

# ingest_own TABLE FILE…
ingest_own() {
  local table=$1 quoted
  shift
  printf -v quoted ' %q' "$@"
  if [ $# -gt 3 ]; then
    echo "\$ tarn ingest $table $1 … ($# files) --create"
    if timed "tarn ingest $table$quoted --create"; then return 0; fi
  elif run "tarn ingest $table$quoted --create"; then
    return 0
  fi
  say "The tour continues without $table."
  return 1
}

# group_files fills files_of: which files, one a line, make up which table. A
# directory within the input is a table, and files whose names differ only in
# their numbers are one: sales-2024.csv and sales-2025.csv are "sales".
declare -A files_of=()
group_files() {
  local roots root file table
  if [ -e "$input" ]; then roots=("$input"); else read -ra roots <<<"$input"; fi
  for root in "${roots[@]}"; do
    while IFS= read -r file; do
      table=$(table_name "$root" "$file")
      files_of[$table]+="${files_of[$table]:+$'\n'}$file"
    done < <(find -L $root -type f -not -path '*/.*/*' -regextype posix-extended \
      -iregex '.*\.(csv|tsv|ndjson|jsonl|json|parquet|avro|arrow|arrows|feather|ipc)(\.gz|\.zst)?' | LC_ALL=C sort)
  done
  [ ${#files_of[@]} -gt 0 ] || die "no CSV, NDJSON, JSON, Parquet, Avro or Arrow files at $input"
}

table_name() { # ROOT FILE
  local inside=${2#"${1%/}"/} name
  name=${2##*/}
  name=$(sed -E 's/(\.[A-Za-z]+){1,2}$//; s/[-_. ]*[0-9]{2}[-_.T0-9]*$//' <<<"$name")
  if [ "$inside" != "$2" ] && [[ $inside == */* && ${inside%%/*} != *=* ]]; then
    name=${inside%%/*}
  elif [[ $name =~ ^(|part|data)$ || $inside == *=* ]]; then
    name=$(basename "$(dirname "$(realpath "$2")")")
    [ "$inside" = "$2" ] || name=$(basename "$(realpath "$1")")
  fi
  sed -E 's/[^A-Za-z0-9]+/_/g; s/^_+|_+$//g; s/^$/rows/' <<<"$name"
}

# --- both tours -------------------------------------------------------------

# time_travel TABLE [COLUMN]: the table now, and in its oldest version with rows.
# A slow load outlasts its first versions, so this stops their expiry before it picks one.
time_travel() {
  local what='count(*)' oldest
  [ -z "${2:-}" ] || what="count(*), sum($2)"
  say 'Each commit is a version, and retained versions can still be read.'
  run "tarn table alter $1 set retain-versions=100000"
  oldest=$(tarn table history "$1" --output csv | awk -F, 'NR > 1 && $1 > 1 && !found++ {print $1}')
  run "tarn table history $1"
  run "tarn query 'SELECT $what FROM \"$1\"'"
  run "tarn query 'SELECT $what FROM \"$1\"' --at $oldest"
}

look_at_files() {
  if ! (exec 3<>/dev/fuse) 2>/dev/null; then
    say 'The mount is left out, because /dev/fuse cannot be opened. Run the demo as root, or in a container with --device /dev/fuse --cap-add SYS_ADMIN.'
    return
  fi
  say 'All tables as read-only files, for any tool:'
  mkdir -p "$mnt"
  echo "\$ tarn mount $mnt &"
  bound "$bin" mount "$mnt" --cache-dir "$lake/cache" >"$lake/mount.log" 2>&1 &
  mount=$!
  if ! wait_for 100 mounted_or_over || ! mountpoint -q "$mnt"; then
    say "The mount is left out, because: $(tail -n 3 "$lake/mount.log")"
    return
  fi
  local table=orders
  [ -z "$input" ] || table=$("$bin" table list --output csv | sed -n '2s/,.*//p')
  run "ls $mnt"
  run "find $mnt/$table -name '*.parquet' | sort"
  run "find $mnt/.csv/$table -name '*.csv' | sort | sed -n 1p | xargs head -n 4"
  if [ -z "$input" ]; then
    run "cat $mnt/.csv/orders/*/*.csv | grep -v ^order_id | awk -F, '{cents += \$NF * 100} END {printf \"%d orders, %.2f in total\\n\", NR, cents / 100}'"
  fi
  if command -v duckdb >/dev/null; then
    run "duckdb -c \"SELECT count(*) FROM read_parquet('$mnt/$table/**/*.parquet')\""
  else
    say "With DuckDB: SELECT count(*) FROM read_parquet('$PWD/$mnt/$table/**/*.parquet')"
  fi
}

mounted_or_over() { mountpoint -q "$mnt" || gone "$mount"; }

stay_up() {
  if ! [ -t 0 ] || ! [ -t 1 ]; then return; fi
  cat <<END

The node runs until Ctrl-C. In another terminal:
  export TARN_ADDR=$TARN_ADDR
  $bin table list
  ls $PWD/$mnt

The console; this link works once, within ten minutes:
  $(tarn console 2>/dev/null)
END
  wait "$server" || die "the node has stopped: $(tail -n 5 "$lake/server.log")"
}

# --- showing -----------------------------------------------------------------

say() { printf -- '-- %s\n\n' "$*"; }

die() {
  echo "demo: $*" >&2
  exit 1
}

tarn() { "$bin" "$@"; }

# run COMMAND shows a command, runs it, and says how long it took.
run() {
  echo "\$ $1"
  timed "$1"
}

timed() {
  local from=$EPOCHREALTIME to status=0
  eval "$1" 2>&1 | tee "$lake/output" | squeeze || status=$?
  to=$EPOCHREALTIME
  printf '[%d ms]\n\n' $(((${to//[.,]/} - ${from//[.,]/}) / 1000))
  return $status
}

# squeeze omits the middle of a long output.
squeeze() {
  awk 'NR <= 12 {print; next} {tail[NR % 6] = $0}
    END {if (NR > 18) printf "  … %d lines …\n", NR - 18; for (i = (NR > 18 ? NR - 5 : 13); i <= NR; i++) print tail[i % 6]}'
}

# wait_for TRIES COMMAND… asks ten times a second.
wait_for() {
  local tries=$1
  shift
  while ! "$@" 2>/dev/null; do
    ((tries-- > 0)) || return 1
    sleep 0.1
  done
}

# --- beginning and end --------------------------------------------------------

check_arguments() {
  [ -x "$bin" ] || die 'there is no bin/tarn; run: make demo'
  [[ $rows =~ ^[1-9][0-9]*$ ]] || die "ROWS=$rows is not a number of rows"
}

# make_lake makes the directory. What an interrupted demo left is cleared
# away; anything else is left alone.
make_lake() {
  if [ -f "$lake/.demo" ]; then
    local pid
    read -r pid <"$lake/.demo" || true
    if [ -n "$pid" ] && grep -qs docs/demo/demo.sh "/proc/$pid/cmdline"; then
      die "another demo runs in $lake (process $pid)"
    fi
    made=yes
    clear_away
  fi
  if [ -d "$lake" ] && [ -n "$(ls -A "$lake")" ]; then
    die "$lake exists and was not made by the demo; move it away"
  fi
  [ -d "$lake" ] || made=yes
  mkdir -p "$lake"
  echo $$ >"$lake/.demo"
}

# busy PORT says whether somebody listens there.
busy() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

start_node() {
  say "A node in $lake/node."
  local port
  for port in $(seq 7460 3 7557); do
    if start_at "$port"; then
      export TARN_ADDR=127.0.0.1:$port
      broker=127.0.0.1:$((port + 2))
      grep 'ready at' "$lake/server.log"
      echo
      run 'tarn status'
      return
    fi
  done
  die 'no three ports from 7460 to 7559 are free'
}

# start_at PORT starts the node there and on the next two ports, unless somebody
# else has one of them.
start_at() {
  local command="server --dir $lake/node --listen 127.0.0.1:$1 --http 127.0.0.1:$(($1 + 1)) --kafka 127.0.0.1:$(($1 + 2))"
  if busy "$1" || busy $(($1 + 1)) || busy $(($1 + 2)); then return 1; fi
  # shellcheck disable=SC2086 # words on purpose
  bound "$bin" $command >"$lake/server.log" 2>&1 &
  server=$!
  wait_for 300 ready_or_over || die 'the node is not ready after 30 seconds'
  if grep -q 'ready at' "$lake/server.log"; then
    echo "\$ tarn $command &"
    return 0
  fi
  server=
  grep -q 'address already in use' "$lake/server.log" || die "the node has stopped: $(tail -n 5 "$lake/server.log")"
  return 1
}

ready_or_over() { grep -q 'ready at' "$lake/server.log" || gone "$server"; }

# bound runs a command that must not outlive this script, not even if it is
# killed outright.
bound() {
  if command -v setpriv >/dev/null; then exec setpriv --pdeathsig TERM "$@"; fi
  exec "$@"
}

clean_up() {
  local status=$?
  trap '' INT TERM HUP
  trap - EXIT
  stop "$mount"
  stop "$server"
  clear_away
  exit "$status"
}

# stop PID asks a process of ours to end, and insists after 15 seconds.
stop() {
  [ -n "$1" ] || return 0
  kill -TERM "$1" 2>/dev/null || return 0
  wait_for 150 gone "$1" || kill -KILL "$1" 2>/dev/null || true
  wait "$1" 2>/dev/null || true
}

gone() { ! kill -0 "$1"; }

# clear_away removes what the demo made, never through a mount.
clear_away() {
  if mountpoint -q "$mnt" 2>/dev/null; then "$bin" umount "$mnt" || umount -l "$mnt" || fusermount3 -uz "$mnt" || true; fi
  if mountpoint -q "$mnt" 2>/dev/null; then
    echo "demo: $mnt is still in use, so $lake is not removed; end the programs that use it, then run: $bin umount $mnt && rm -r $lake" >&2
    return
  fi
  rm -rf "$lake/node" "$lake/input" "$lake/cache" "$mnt" "$lake/server.log" "$lake/mount.log" "$lake/output" || return 0 # a process writes there still
  rm -f "$lake/.demo"
  [ -z "$made" ] || rmdir "$lake" 2>/dev/null || echo "demo: $lake has files that are not from the demo, so it is not removed" >&2
}

main
