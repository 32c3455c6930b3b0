#!/bin/sh
set -e

# A removal is "remove" for dpkg and 0 for rpm. Both also run this script for an upgrade.
case "$1" in remove | 0) ;; *) exit 0 ;; esac

if [ -d /run/systemd/system ]; then
	systemctl stop 'tarn-sync@*.service' tarn-mount.service tarn.service
fi
systemctl --quiet disable tarn-mount.service tarn.service
