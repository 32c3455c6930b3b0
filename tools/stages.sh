#!/usr/bin/env bash
# Runs Makefile targets in order, stops at the first failure, and prints the wall time and CPU time of each target.
set -u
report=$(mktemp)
trap 'printf "\n%-16s %8s %8s %8s\n" stage "wall s" "user s" "system s"; cat "$report"; printf "%-16s %8s\n" total $SECONDS; rm "$report"' EXIT

for stage in "$@"; do
  echo "== $stage"
  TIMEFORMAT=$(printf '%-16s' "$stage")' %0R %0U %0S'
  { time make --no-print-directory "$stage" 2>&3; } 3>&2 2> >(awk '{ printf "%-16s %8s %8s %8s\n", $1, $2, $3, $4 }' >>"$report")
  status=$?
  wait $!
  [ $status = 0 ] || exit $status
done
