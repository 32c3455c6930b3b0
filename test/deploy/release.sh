#!/bin/bash
# Builds the release of HEAD twice, compares the bytes, and reads the files with the tools of each ecosystem.
# "make integration SUITE=release" installs these tools, and runs it.
set -euo pipefail

root=$PWD
commit=$(git rev-parse HEAD)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

fail() {
	echo "FAIL: $*" >&2
	exit 1
}

# equal WHAT GOT WANT
equal() { [ "$2" = "$3" ] || fail "$1: got '$2'; want '$3'"; }

# clone DIR has the commit in a new directory, with the tools that are installed already.
clone() {
	git clone --quiet --shared --no-checkout "$root" "$1"
	git -C "$1" checkout --quiet --detach "$commit"
	mkdir "$1/bin"
	cp -r "$root"/bin/{nfpm,nfpm.installed} "$1/bin"
	ln -s "$root"/bin/{hatchling,python} "$1/bin"
}

release() { make --silent -C "$1" release ${SHORT:+LAPTOPS=}; }

first=$work/first
clone "$first"
touch "$first/uncommitted.go"
if release "$first" 2>"$work/refusal"; then fail 'a release was built from uncommitted changes'; fi
grep -q uncommitted.go "$work/refusal" || fail "the refusal does not name the file: $(<"$work/refusal")"
rm "$first/uncommitted.go"
release "$first"

# The second build is later, and has another directory, umask, zone and locale, and settings that would change the
# programs. Unless the suite is short, it also compiles every package again.
second=$work/another/directory
(
	umask 077
	export TZ=Pacific/Chatham LC_ALL=C.UTF-8 TMPDIR=$work/tmp SOURCE_DATE_EPOCH=1 GZIP=-1
	export DEBUG=1 GOAMD64=v3 CGO_CFLAGS=-O0 GOFLAGS=-race
	if [ -n "${SHORT:-}" ]; then export GOMAXPROCS=1; else export GOCACHE=$work/cache; fi
	mkdir "$TMPDIR"
	clone "$second"
	release "$second"
)
diff -r "$first/bin/release" "$second/bin/release" || fail 'the two builds differ'

version=$(<"$first/VERSION")
linux=tarn-$version-linux-$(go env GOARCH)
cd "$first/bin/release"
sha256sum --check --quiet SHA256SUMS
equal 'files with a checksum' "$(cut -c67- SHA256SUMS | sort)" "$(ls | grep -v SHA256SUMS | sort)"

# Each ecosystem has its own spelling for a version that comes before the final one.
equal 'version of the .deb' "$(dpkg-deb --field "$linux.deb" Version)" "${version/-/\~}"
equal 'version of the .rpm' "$(rpm --query --package --queryformat '%{VERSION}' "$linux.rpm")" "${version/-/\~}"
python_version=${version/-rc./rc}
unzip -q "tarnlake-$python_version-py3-none-any.whl" -d "$work/wheel"
metadata=$work/wheel/tarnlake-$python_version.dist-info
equal 'version of the wheel' "$(sed -n 's/^Version: //p' "$metadata/METADATA")" "$python_version"
cmp "$metadata/licenses/LICENSE" "$first/LICENSE"
diff -r "$work/wheel/tarn" "$first/client/python/tarn"

# check_documents NAME DIR PROGRAM… compares the documents in DIR with the modules that Go has recorded in the programs.
check_documents() {
	local linked listed module
	cmp "$2/LICENSE" "$first/LICENSE"
	cmp "$2/sbom.cdx.json" "$1.cdx.json"
	"$root/bin/package-readers/bin/python" - "$1.cdx.json" <<-'PYTHON'
		import sys
		from cyclonedx.schema import SchemaVersion
		from cyclonedx.validation.json import JsonStrictValidator
		error = JsonStrictValidator(SchemaVersion.V1_6).validate_str(open(sys.argv[1]).read())
		sys.exit(error and str(error))
	PYTHON

	linked=$(go version -m "${@:3}" | awk '$1 == "dep" && $4 != "" {print $2 "@" $3, $4}' | sort -u)
	listed=$(jq -r '.components[] | select(.name != "stdlib") | "\(.name)@\(.version) \(.properties[0].value)"' "$1.cdx.json")
	diff <(echo "$linked") <(sort <<<"$listed") || fail "$1: the bill of materials differs from the programs"
	for module in $(cut -d' ' -f1 <<<"$linked"); do
		grep -qxF "$module" "$2/THIRD-PARTY-NOTICES" || fail "$1: the notices lack $module"
	done
}

tar -xzf "$linux.tar.gz" -C "$work"
programs=$work/$linux/bin
check_documents "$linux" "$work/$linux/share/doc/tarn" "$programs"/tarn{,-sqld,-sync}
equal 'version of tarn' "$("$programs/tarn" version | cut -d' ' -f2)" "$version"

# Words that only the TPC's generators have, and their copyright notice.
if grep -aoE -m1 'Transaction Processing Performance|_ZN4tpch|_ZN5tpcds|pinto beans' "$programs"/*; then
	fail "a program contains the TPC's generators"
fi

if [ -n "${SHORT:-}" ]; then exit; fi
tar -xzf "tarn-$version-darwin-arm64.tar.gz" -C "$work"
unzip -q "tarn-$version-windows-amd64.zip" -d "$work"
for program in darwin-arm64/tarn windows-amd64/tarn.exe; do
	platform=${program%/*}
	program=$work/tarn-$version-$program
	check_documents "tarn-$version-$platform" "${program%/*}" "$program"
	equal "platform of $program" "$(go version -m "$program" | grep -oP 'GO(OS|ARCH)=\K.*' | tac | paste -sd-)" "$platform"
done
