#!/bin/sh
# The deb and the rpm run this after an installation and after an upgrade.
set -e
getent passwd relight >/dev/null ||
  useradd --system --user-group --home-dir /var/lib/relight --shell /usr/sbin/nologin relight
# Directories that exist keep their owners and modes.
[ -d /var/lib/relight ] || install -d -o relight -g relight -m 700 /var/lib/relight
[ -d /etc/relight ] || install -d -o relight -g relight -m 700 /etc/relight
# With this link, the commands of the user relight find the configuration file. Root must not write where that user can.
chroot --userspec=relight:relight / sh -c \
  'cd /var/lib/relight && mkdir -p .config && { [ -e .config/relight ] || ln -s /etc/relight .config/relight; }' ||
  echo "relight: commands will need --agent-config /etc/relight/relight.yaml" >&2
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  systemctl try-restart relight-agent.service || true
fi
units="relight-agent.service relight-backup.timer"
# before-removal.sh has noted which units it disabled.
for unit in $units; do
  [ -e /etc/relight/relight.yaml ] && grep -qsxF "$unit" /var/lib/relight.enabled-units || continue
  systemctl --quiet enable "$unit" && echo "relight: $unit was re-enabled" || continue
  [ ! -d /run/systemd/system ] || systemctl start "$unit" || true
done
rm -f /var/lib/relight.enabled-units
if [ ! -e /etc/relight/relight.yaml ]; then
  echo "To get started, run: sudo -u relight relight setup"
  echo "The manual is in /usr/share/doc/relight/docs."
elif command -v systemctl >/dev/null && ! systemctl is-enabled $units 2>/dev/null | grep -qx enabled; then
  echo "relight: /etc/relight/relight.yaml exists, but the agent is not enabled, so no backups are being made."
  echo "To start the agent, run: sudo systemctl enable --now relight-agent"
fi
