#!/bin/bash
# Creates the root filesystem of the test machines in the directory $1, with the release and the mirror of this machine.
set -euo pipefail
. /etc/os-release

sources() { apt-get indextargets --format "$1" "Origin: ${ID^}" "Release: $VERSION_CODENAME" | sort -u; }
mirror=$(sources '$(REPO_URI)' | sed -n 1p)
if [ -z "$mirror" ]; then
	echo "apt has no package list of $VERSION_CODENAME; run: apt-get update" >&2
	exit 1
fi

rm -rf --one-file-system "$1.partial"
mkdir -p "$1.partial"
unshare --mount debootstrap --variant=minbase --components="$(sources '$(COMPONENT)' | paste -sd,)" \
	--include=systemd,systemd-sysv,dbus,openssh-server,python3,python3-apt,man-db,postgresql-client,rpm,curl \
	"$VERSION_CODENAME" "$1.partial" "$mirror" >"$1.log" || { tail "$1.log" >&2; exit 1; }

# The machines reach no mirror. Parsing the package lists and indexing the man pages would take most of the time of each Ansible run.
rm -f "$1.partial"/var/{lib/apt/lists/*_*,cache/apt/archives/*.deb,lib/man-db/auto-update}
mv "$1.partial" "$1"
