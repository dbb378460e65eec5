server: nats://127.0.0.1:4222
creds: app.creds
tls ca: ca.pem
tls cert: client.pem
tls key: client-key.pem
tls first: true
js domain: hub
system creds: sys.creds
all accounts: true
signing keys: /etc/relight/keys
credentials command: /usr/local/bin/nats-creds
repository: /backups/nats
s3 endpoint: https://minio.example.com
s3 addressing: virtual
s3 encryption: AES256
azure account: natsbackups
azure credentials: azure.txt
gs endpoint: https://storage.europe-west3.rep.googleapis.com
gs credentials: google.json
password file: password
password command: pass relight
identity: key.txt
site: prod
streams: [ORDERS, "KV_*"]
exclude: ["TMP_*"]
expect purges: [JOBS]
shard: 0/4
lose at most: 15m
back within: 1h
targets:
  ORDERS:
    lose at most: 2m
    back within: 10m
    priority: 1
backup:
  every: 1m
compare within: 7d
verify:
  every: 24h
  read: 1%
verify replicas:
  every: 1h
  read: 1GiB
  rate: 20MiB
drill:
  every: 7d
  space: 10GiB
  lift max age: true
retention:
  every: 24h
  keep within: 48h
  keep last: 10
  keep hourly: 168
  keep daily: 3650
  keep weekly: 52
  keep monthly: 24
  keep moments: 7d
copies:
  offsite:
    repository: s3://backups-dr/nats
    s3 endpoint: https://minio.example.com
    s3 addressing: virtual
    s3 encryption: AES256
    s3 profile: backups-dr
    azure account: natsbackups
    azure credentials: azure.txt
    gs endpoint: https://storage.europe-west3.rep.googleapis.com
    gs credentials: google.json
    password file: offsite-password
    password command: pass relight
    identity: key.txt
    every: 24h
    keep within: 48h
    keep last: 10
    keep hourly: 168
    keep daily: 3650
    keep weekly: 52
    keep monthly: 24
    keep moments: 7d
alarms:
  name: prod-eu
  link: https://relight.example.com
  slack: $SLACK_WEBHOOK
  alertmanager: http://127.0.0.1:9093
  webhook: https://example.com/relight
  command: ./page-on-call
  subject: relight.alarms
heartbeat: https://example.com/ping
listen: 127.0.0.1:8420
page:
  sign in: users
  allow: [backup, restore, recover]
  certificate: tls.crt
  certificate key: tls.key
  behind proxy: https://relight.example.com
