#!/usr/bin/env bash
# Chooses the Go toolchain for the Makefile. The SIMD kernels use simd/archsimd, which is experimental and changes
# between releases, so they compile with one release only. Its build tags are in format/kern.
#
#   toolchain.sh GO [TOOLCHAIN]    GO is the go command; TOOLCHAIN is the user's own choice, which is kept
#
# Prints "simd", "simd TOOLCHAIN", "scalar" or "error SENTENCE".
set -u
go=$1
chosen=${2:-}
oldest=26 # the minor version in go.mod
simd=26   # the minor version that the kernels are written for
pinned=go1.26.8

# Other releases may reject these settings, and go.mod.
unset GOEXPERIMENT GOFLAGS
[[ $go != */* ]] || go=$(realpath -s "$go")
cd /
[ -z "$chosen" ] || export GOTOOLCHAIN=$chosen

refuse() {
  echo "error Tarn needs Go 1.$oldest or later (https://go.dev/dl), but $1"
  exit
}

[[ $("$go" version 2>/dev/null) =~ go(1\.([0-9]+)[.0-9a-z]*) ]] || refuse "'$go version' does not run"
version=${BASH_REMATCH[1]}
minor=${BASH_REMATCH[2]}
if ((minor == simd)); then
  echo simd
  exit
fi

if [ -z "$chosen" ] && [ -t 2 ] && ! GOTOOLCHAIN=$pinned GOPROXY=off "$go" version &>/dev/null; then
  echo "Downloading $pinned for the SIMD kernels." >&2
fi

# This overrides GOTOOLCHAIN=local, which is the default of many distributions and container images.
if [ -z "$chosen" ] && answer=$(GOTOOLCHAIN=$pinned "$go" version 2>&1) && [[ $answer == *"version $pinned "* ]]; then
  echo "simd $pinned"
  exit
fi

((minor >= oldest)) || refuse "this is Go $version"
if [ -z "$chosen" ]; then
  echo "Cannot use $pinned (${answer##*$'\n'}), so Go $version builds the slower scalar kernels." >&2
fi
echo scalar
