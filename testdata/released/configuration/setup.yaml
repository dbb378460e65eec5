# Made by relight setup. "relight agent example" explains all keys.
server: nats://127.0.0.1:45871
repository: /srv/repo
password file: /etc/relight/password
site: site-1
exclude:
  - TMP_*
listen: 127.0.0.1:45872
lose at most: 5m
copies:
  offsite:
    repository: /srv/copy
alarms:
  command: "true"
page:
  sign in: users
  allow:
    - restore
