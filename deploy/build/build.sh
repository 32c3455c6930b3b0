#!/usr/bin/env bash
# Runs go build, and shows the progress of a large build: one changing line on a terminal, and a line every 15 seconds
# in a log. A small build prints only the compiler's messages.
#
#   build.sh GO OUTPUT [FLAG…] PACKAGE
set -uo pipefail
go=$1
output=$2
shift 2
arguments=("$@")

large=20 # downloads and packages
modules=0
started=0
declare -A packages=() # all that this build compiles
listed=
next_report=0

interval=15
erase=
newline=$'\n'
if [ -t 2 ] && [ "${TERM:-dumb}" != dumb ]; then
  interval=1
  erase=$'\r\e[K'
  newline=
fi

is_large() { ((modules + started >= large)); }

# list_remaining takes a second or two, which small builds do not spend.
list_remaining() {
  local package
  for package in $("$go" list -deps -f '{{if .Stale}}{{.ImportPath}}{{end}}' "${arguments[@]}" 2>/dev/null); do
    packages[$package]=1
  done
  listed=yes
}

report() {
  local state="downloading module $modules"
  if ((started > 0)); then
    [ -n "$listed" ] || list_remaining
    state="compiling package $started of ${#packages[@]}"
  fi
  printf '%s%s: %s, %d s%s' "$erase" "${output##*/}" "$state" $SECONDS "$newline"
  next_report=$((SECONDS + interval))
}

count() {
  if [[ $1 == 'go: downloading '* ]]; then
    modules=$((modules + 1))
  elif [[ $1 =~ ^[a-z][[:alnum:]._/~-]*$ ]]; then
    started=$((started + 1))
    packages[$1]=1
  else
    printf '%s%s\n' "$erase" "$1"
  fi
}

# follow reads the output of go build -v. The timeout keeps the clock running during a slow package.
follow() {
  local line= part status
  while true; do
    IFS= read -r -t 1 part
    status=$?
    line+=$part
    if ((status == 0)); then
      count "$line"
      line=
    elif ((status <= 128)); then # the end, and not a timeout
      printf '%s%s' "$erase" "$line"
      return
    fi
    if is_large && ((SECONDS >= next_report)); then report; fi
  done
}

shopt -s lastpipe # so that follow changes the counters of this shell
"$go" build -v -o "$output" "${arguments[@]}" 2>&1 | follow >&2 || exit
if is_large; then
  echo "${output##*/}: compiled $started packages in $SECONDS s; later builds reuse them" >&2
fi
