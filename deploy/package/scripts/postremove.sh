#!/bin/sh
# Keeps the data, and the user who owns it, even on a purge.
set -e

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload
fi
