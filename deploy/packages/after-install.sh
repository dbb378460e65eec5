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

agent_property() { systemctl show -P "$1" relight-agent.service; }

# Validates the configuration with the agent's user, variables and flags, including those of drop-ins. It connects to
# nothing, so an outage of NATS or of the store does not hold back an upgrade.
accepts_configuration() (
  set -f
  set -- -p "User=$(agent_property User)" -p "Environment=$(agent_property Environment)"
  for file in $(agent_property EnvironmentFiles | sed 's/ (ignore_errors=[a-z]*)//g'); do
    set -- "$@" -p "EnvironmentFile=-$file"
  done
  flags=$(agent_property ExecStart | sed -n 's/.*argv\[\]=[^;]*relight agent\([^;]*\);.*/\1/p')
  systemd-run --quiet --wait --pipe --collect -p RuntimeMaxSec=60 "$@" /usr/bin/relight agent $flags --validate </dev/null
)

[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
if [ -d /run/systemd/system ] && systemctl --quiet is-active relight-agent.service; then
  if output=$(accepts_configuration 2>&1); then
    systemctl try-restart relight-agent.service || true
  else
    echo "$output" >&2
    echo "relight: the agent was not restarted, because the new release did not accept its configuration." >&2
    echo "The previous release keeps running until the next restart or reboot. See /usr/share/doc/relight/CHANGELOG.md." >&2
    echo "Fix the errors above, then run: sudo systemctl restart relight-agent" >&2
  fi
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
