#!/bin/sh
# The deb and the rpm run this after an installation and after an upgrade.
set -e
getent passwd relight >/dev/null ||
  useradd --system --user-group --home-dir /var/lib/relight --shell /usr/sbin/nologin relight
# Directories that exist keep their owners and modes.
[ -d /var/lib/relight ] || install -d -o relight -g relight -m 700 /var/lib/relight
[ -d /etc/relight ] || install -d -o relight -g relight -m 700 /etc/relight
# With this link, the commands of the user relight find the agent's file. Root must not write where that user can.
chroot --userspec=relight:relight / sh -c \
  'cd /var/lib/relight && mkdir -p .config && { [ -e .config/relight ] || ln -s /etc/relight .config/relight; }' ||
  echo "relight: commands will need --agent-config /etc/relight/relight.yaml" >&2
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  systemctl try-restart relight-agent.service || true
fi
[ -e /etc/relight/relight.yaml ] || echo "To begin: sudo -u relight relight setup"
