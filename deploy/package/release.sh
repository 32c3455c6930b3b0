#!/bin/bash
# Builds the files of a release in bin/release, from the commit that is checked out. It publishes nothing.
# "make release" runs it in the root of the repository.
#
#     release.sh [OS/ARCH…]    the platforms that get tarn alone
set -euo pipefail

changes=$(git status --porcelain)
if [ -n "$changes" ]; then
	printf 'A release is built from a commit. Commit or stash these changes, or run "make packages":\n%s\n' "$changes" >&2
	exit 1
fi

# Of the user's settings for Go, only those remain that say where modules and caches are.
locations=$(go env | grep -E '^GO(AUTH|CACHE|INSECURE|MODCACHE|NOPROXY|NOSUMDB|PATH|PRIVATE|PROXY|SUMDB|TMPDIR)=')
unset $(go env | cut -d= -f1) DEBUG MAKEFLAGS SOURCE_DATE_EPOCH TARN_GO
set -a
eval "$locations"
GOENV=off
GOTOOLCHAIN=$(sed -n 's/^pinned=//p' deploy/build/toolchain.sh)
set +a
eval "$(make --silent env)"

. deploy/package/reproducible.sh
version=$(<VERSION)
out=$stage/release

# laptop OS ARCH packs tarn with its licenses.
laptop() (
	export GOOS=$1 GOARCH=$2
	name=tarn-$version-$1-$2
	files=$stage/$1-$2/$name
	install -D -m 644 -t "$files" LICENSE CHANGELOG.md
	deploy/build/build.sh go "$files/tarn$(go env GOEXE)" -ldflags "-w -X main.version=$version" ./cmd/tarn
	"$dist" notices "$files" "$version" cmd/tarn
	cp "$files/sbom.cdx.json" "$out/$name.cdx.json"

	cd "$files/.."
	set_times .
	if [ "$1" = windows ]; then
		"$dist" zip . >"$out/$name.zip"
	else
		tarball "$name" >"$out/$name.tar.gz"
	fi
)

# The wheel is built from a copy, because its license must be within the project's directory.
wheel() (
	hatchling=$PWD/bin/hatchling/bin/hatchling
	git archive HEAD client/python | tar -x --no-same-permissions -C "$stage"
	install -m 644 LICENSE "$stage/client/python"
	cd "$stage/client/python"
	"$hatchling" build --target wheel --directory "$out"
)

# buildinfo prints what another build needs for the same bytes.
buildinfo() {
	echo "commit $(git rev-parse HEAD)"
	go version
	for tool in gcc g++ ld ldd tar gzip; do "$tool" --version | sed -n 1p; done
	bin/hatchling/bin/python -c 'import zlib; print("zlib", zlib.ZLIB_RUNTIME_VERSION)'
}

rm -rf bin/release
test/install.sh hatchling
make --no-print-directory packages VERSION="$version" PACKAGES="$out"
wheel
for platform; do
	laptop "${platform%/*}" "${platform#*/}"
done
buildinfo >"$out/tarn-$version.buildinfo"
(cd "$out" && sha256sum tarn-* >SHA256SUMS)

# A failed build leaves no incomplete release.
mv "$out" bin/release
echo "Tarn $version is in bin/release:"
cat bin/release/SHA256SUMS
