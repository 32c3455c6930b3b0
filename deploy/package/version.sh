#!/usr/bin/env bash
# Prints a version that package managers can sort: 0.1.0+5.g1a2b3c4 is five commits after the tag v0.1.0.
set -euo pipefail

if ! described=$(git describe --tags --match 'v[0-9]*' --dirty 2>/dev/null); then
  described=v0.0.0-$(git rev-list --count HEAD)-g$(git describe --always --dirty --exclude '*')
fi
sed -E 's/^v//; s/-([0-9]+)-g/+\1.g/; s/-dirty/.dirty/; s/^([0-9.]+)\.dirty/\1+dirty/' <<<"$described"
