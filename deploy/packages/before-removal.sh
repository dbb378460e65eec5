#!/bin/sh
# The configuration, the password, the backups and their user stay, also in a purge: no backup opens without the password.
set -e
# dpkg says "remove", and rpm how many versions remain. An upgrade leaves the agent running.
case "$1" in
  remove | 0) systemctl disable --now relight-agent.service relight-backup.timer 2>/dev/null || true ;;
esac
