#!/bin/sh
# Neither starts nor restarts the node: a first start decides its cluster, and nodes must restart one at a time.
set -e

systemd-sysusers tarn.conf
systemd-tmpfiles --create tarn.conf

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
	if systemctl --quiet is-active tarn.service; then
		echo 'The node still runs the previous version. Next: systemctl restart tarn'
	fi
fi
