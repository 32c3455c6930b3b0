#!/bin/bash
# Test machines: containers that boot systemd, each with a network namespace and an overlay of the same root filesystem.
# deploy.sh sources this file. To boot three new machines for manual tests, as root:
#
#     test/install.sh machines && test/deploy/machines.sh 3
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
BASE=$PWD/bin/deploy/root

fail() {
	echo "FAIL: $*" >&2
	exit 1
}

# cgroups prints the test's control group in each hierarchy that systemd needs.
cgroups() {
	findmnt -rn -t cgroup2 -o TARGET | sed "s|\$|/${WORK##*/}|"
	findmnt -rn -t cgroup -O name=systemd -o TARGET | sed "s|\$|/${WORK##*/}|"
}

# isolate COMMAND… starts a command in new namespaces, so that its processes, mounts and networks end with it.
isolate() {
	[ "$(id -u)" = 0 ] || fail 'the test machines need root'
	[ -d "$BASE" ] || fail 'the root filesystem is missing; run: test/install.sh machines'
	WORK=$(mktemp -d -t tarn-deploy.XXXXXX)
	export WORK
	trap clean_up EXIT
	unshare --mount --net --pid --fork --mount-proc --kill-child "$@" &
}

clean_up() {
	local group
	kill -KILL $(jobs -p) 2>/dev/null || true
	for group in $(cgroups); do
		eventually remove_cgroup "$group"
	done
	rm -rf "$WORK"
}

remove_cgroup() { [ ! -d "$1" ] || find "$1" -depth -type d -delete; }

# eventually COMMAND… repeats a command until it succeeds. The limit only ends a test that would hang.
eventually() {
	local limit=$((SECONDS + 300))
	until "$@" >"$WORK/eventually.log" 2>&1; do
		((SECONDS < limit)) || { cat "$WORK/eventually.log" >&2; echo "gave up waiting for: $*" >&2; return 1; }
		sleep 0.5
	done
}

# In this mount namespace, ssh and Ansible reach the machines without options.
create_network() {
	mount -t tmpfs tmpfs /run
	ip link set lo up
	ip link add switch up type bridge
	ip address add 10.0.0.254/24 dev switch
	ssh-keygen -q -t ed25519 -N '' -f "$WORK/key"
	cat >"$WORK/ssh_config" <<-END
		User root
		IdentityFile $WORK/key
		UserKnownHostsFile $WORK/known_hosts
		StrictHostKeyChecking accept-new
		LogLevel error
		ControlMaster auto
		ControlPath $WORK/ssh-%h
		ControlPersist 60
	END
	mount --bind "$WORK/ssh_config" /etc/ssh/ssh_config
}

# boot nI starts a machine at 10.0.0.I.
boot() {
	local name=$1 root=$WORK/$1/root
	mkdir -p "$WORK/$name"/{root,upper,work}
	mount -t overlay overlay -o "lowerdir=$BASE,upperdir=$WORK/$name/upper,workdir=$WORK/$name/work" "$root"
	install -D -m 600 "$WORK/key.pub" "$root/root/.ssh/authorized_keys"
	echo "$name" >"$root/etc/hostname"
	: >"$root/etc/machine-id"

	ip netns add "$name"
	ip link add "$name" up master switch type veth peer name eth0 netns "$name"
	ip -n "$name" address add "10.0.0.${name#n}/24" dev eth0
	ip -n "$name" link set eth0 up
	ip -n "$name" link set lo up

	(
		for group in $(cgroups); do
			mkdir -p "$group/$name"
			echo $BASHPID >"$group/$name/cgroup.procs"
		done
		exec systemd-nspawn --boot --directory "$root" --machine "$name" --register=no --keep-unit --console=passive --link-journal=no \
			--resolv-conf=off --network-namespace-path "/run/netns/$name" --bind /dev/fuse \
			--system-call-filter='landlock_create_ruleset landlock_add_rule landlock_restrict_self'
	) >"$WORK/$name/boot.log" 2>&1 &
}

# boot_machines COUNT boots n1 to nCOUNT, and waits until they accept SSH connections.
boot_machines() {
	local i
	create_network
	for i in $(seq "$1"); do boot "n$i"; done
	for i in $(seq "$1"); do eventually on "n$i" true; done
}

# on nI COMMAND runs a shell command on a machine.
on() { ssh -n "10.0.0.${1#n}" "set -eo pipefail; $2"; }

# upload nI FILE copies a file to /root on a machine.
upload() { scp -q "$2" "10.0.0.${1#n}:"; }

[ "${BASH_SOURCE[0]}" = "$0" ] || return 0

if [ $$ = 1 ]; then
	boot_machines "$1"
	touch "$WORK/booted"
else
	[[ $* =~ ^[1-9]$ ]] || fail 'usage: test/deploy/machines.sh COUNT, from 1 to 9'
	isolate test/deploy/machines.sh "$1"
	eventually test -e "$WORK/booted"
	echo "Booted $1 machines, from 10.0.0.1. Run ssh, scp, tarn or ansible-playbook in their network:"
	echo "  nsenter --all --wd --target $(pgrep -P $!) ssh 10.0.0.1"
	echo "To delete the machines, press Ctrl-C or run: kill $$"
fi
wait
