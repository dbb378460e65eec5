#!/bin/sh
# The configuration, the password, the backups and their user stay, also in a purge: no backup opens without the password.
set -e
# dpkg says "remove", and rpm how many versions remain. An upgrade leaves the agent running.
if [ "$1" = remove ]; then
  # On Debian, a removal keeps the configuration, and that includes which units are enabled: see after-install.sh.
  for unit in relight-agent.service relight-backup.timer; do
    [ "$(systemctl is-enabled "$unit" 2>/dev/null)" != enabled ] || echo "$unit" >>/var/lib/relight.enabled-units
  done
fi
case "$1" in
  remove | 0) systemctl disable --now relight-agent.service relight-backup.timer 2>/dev/null || true ;;
esac
