import { Flag } from "../../hints/flag.ts";
import { addressForms, storeOptions } from "../../repository/store/store-kinds.ts";
import * as time from "./durations.ts";
import {
  type Keys,
  type Kind,
  list,
  named,
  optional,
  required,
  section,
  switchable,
  usual,
  type Values,
} from "./kinds.ts";
import { receiver } from "./receiver.ts";
import * as of from "./scalars.ts";

/** When something is done. */
const whenKeys = {
  every: optional(time.short, "5m", "How often."),
  cron: optional(of.cron, '"0 3 * * *"', "In place of `every`."),
  "time zone": optional(of.timeZone, "Europe/Berlin", "For `cron`; default: the host's."),
} satisfies Keys;

/** The settings of all kinds of store. `storeSettingsOf` reads their values, so they need no types. */
function storeKeys(isCopy: boolean): object {
  const kinds: Readonly<Record<string, Kind<string>>> = { url: of.endpoint, file: of.path };
  const entries = storeOptions.flatMap(({ words, value, check, key }) => {
    const kind = check ? of.checkedText(check.wanted, check.fits) : (kinds[value] ?? of.text);
    return key && (isCopy || !key.onlyForCopies) ? [[words.join(" "), optional(kind, key.example, key.about)]] : [];
  });
  return Object.fromEntries(entries);
}

/** What opens a repository. */
const repositoryKeys = {
  "password file": optional(of.path, "password", "File with the repository's password; default: $RELIGHT_PASSWORD."),
  "password command": optional(of.command, "pass relight", "Shell command that prints the password."),
  identity: optional(list(of.path), "key.txt", "File with a secret age key, in place of a password."),
} satisfies Keys;

/** Which backups stay. */
export const keepKeys = {
  "keep within": optional(time.age, "48h", "Keeps all backups younger than this."),
  "keep last": optional(of.count, "10", "Keeps the last ones."),
  "keep hourly": optional(of.count, "168", "Keeps the last one of each hour."),
  "keep daily": optional(of.count, "3650", "The same for days."),
  "keep weekly": optional(of.count, "52", "The same for weeks."),
  "keep monthly": optional(of.count, "24", "The same for months."),
  "keep yearly": optional(of.count, "7", "The same for years."),
  "keep moments": optional(time.age, "7d", "Keeps every moment of followed streams for this long. Default: 2d."),
} satisfies Keys;

export const streamRetentionKeys = {
  retention: optional(section(keepKeys), "", "Replaces the global retention rules for these streams."),
} satisfies Keys;

const targetKeys = {
  "lose at most": optional(time.short, "2m", "As above, for these streams."),
  "back within": optional(time.short, "10m", "As above, for these streams."),
  priority: optional(of.count, "1", "`relight restore` brings streams with a higher one back first."),
  ...streamRetentionKeys,
} satisfies Keys;

/** The accounts, and how to connect to them. */
export const accountKeys = {
  context: optional(
    list(of.context),
    "prod",
    "The accounts to back up: one or several contexts of the nats CLI, by name or .json file.",
  ),
  server: optional(of.text, "nats://127.0.0.1:4222", "In place of contexts: servers, with commas between them."),
  creds: optional(
    list(of.path),
    "app.creds",
    "For `server`: credentials of a user. Several, if there are several accounts.",
  ),
  user: optional(of.text, "backup", "In place of `creds`: the name of a NATS user."),
  password: optional(
    of.secretText("a text"),
    "$NATS_PASSWORD",
    "That user's password. It does not open the repository.",
  ),
  token: optional(of.secretText("a text"), "$NATS_TOKEN", "In place of `creds`: a token."),
  nkey: optional(of.path, "app.nk", "In place of `creds`: file with the seed of an NKEY."),
  "tls ca": optional(
    of.path,
    "ca.pem",
    "For `server`: the authorities that sign its certificate; default: the system's.",
  ),
  "tls cert": optional(of.path, "client.pem", "For `server`: the client's certificate."),
  "tls key": optional(of.path, "client-key.pem", "The key of that certificate."),
  "tls first": optional(of.truth, "true", "For `server`: the TLS handshake comes before the server's greeting."),
  "js domain": optional(of.text, "hub", "For `server`: the JetStream domain."),
} satisfies Keys;

/** The system account, and the ways from there into all others. */
export const siteKeys = {
  "system context": optional(
    of.context,
    "sys",
    "A context of the system account. With it the agent also watches the cluster, and sees which accounts it leaves out.",
  ),
  "system creds": optional(of.path, "sys.creds", "In place of `system context`: credentials for the same servers."),
  "all accounts": optional(
    of.truth,
    "true",
    "Backs up every account that the system account sees, with its JWT. New accounts are found at the next backup.",
  ),
  "signing keys": optional(
    of.path,
    "/etc/relight/keys",
    "For `all accounts`: a directory with their signing keys, which issue short-lived users.",
  ),
  "credentials command": optional(
    of.command,
    "/usr/local/bin/nats-creds",
    "For `all accounts`: a shell command that gets an account, and prints credentials.",
  ),
} satisfies Keys;

export const placeKeys = {
  repository: required(of.place, "/backups/nats", `\`relight init\` makes it: ${addressForms}.`),
  ...storeKeys(false),
  ...repositoryKeys,
} satisfies Keys;

export const siteNameKeys = {
  site: optional(
    of.siteName,
    "prod",
    "Names these servers in the repository, which may have several sites; default: Relight recognises them.",
  ),
} satisfies Keys;

export const copyPlaceKeys = {
  repository: required(of.place, "s3://backups-dr/nats", "Has its own keys. `relight init` makes it."),
  ...storeKeys(true),
  ...repositoryKeys,
  "password file": optional(of.path, "offsite-password", "Default: what opens the repository above."),
} satisfies Keys;

/** Which streams are backed up. */
export const choiceKeys = {
  streams: optional(
    list(of.stream),
    '[ORDERS, "KV_*"]',
    "Only these streams; default: all. `*` stands for any letters.",
  ),
  exclude: optional(list(of.stream), '["TMP_*"]', "Not these streams."),
  "expect purges": optional(list(of.stream), "[JOBS]", "These streams are purged on purpose, which raises no alarm."),
  "expect deletions": optional(
    list(of.stream),
    '["TENANT_*"]',
    "Deleting these streams raises no alarm, and their backups expire. A lost disk still raises one.",
  ),
  "audit events": optional(
    of.truth,
    "false",
    "Subscribes to the servers' API audit events, to detect purges within seconds. Default: true.",
  ),
} satisfies Keys;

/** What the backups promise. */
export const promiseKeys = {
  "lose at most": optional(
    time.short,
    "15m",
    "How much may be lost when a server dies now. Backups are made three times as often.",
  ),
  "back within": optional(time.short, "1h", "How long the restore of a stream may take."),
  targets: optional(
    named("ORDERS", section(targetKeys)),
    "",
    "Targets and retention for single streams or patterns. The last match counts, separately for `retention`.",
  ),
} satisfies Keys;

/** All keys of `relight.yaml`, in the order of the example file. */
export const keys = {
  ...accountKeys,
  ...siteKeys,

  ...placeKeys,
  ...siteNameKeys,

  ...choiceKeys,
  shard: optional(
    of.shard,
    "0/4",
    `This agent is one of several that share the streams; the first is 0. ${Flag.shard} and $RELIGHT_SHARD replace this.`,
  ),

  ...promiseKeys,

  backup: usual(section(whenKeys), "", "When to back up, if not by `lose at most`."),
  "compare within": optional(
    time.long,
    "7d",
    "Each backup compares some older messages with the server, so that all are compared in this time.",
  ),
  verify: usual(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "24h", "How often; or: never."),
        read: usual(of.percentage, "1%", "How much of the data is read, too, chosen at random."),
      }),
    ),
    "",
    "Checks that everything is there that a restore needs.",
  ),
  "verify replicas": optional(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "1h", "How often; or: never."),
        read: usual(
          of.size,
          "1GiB",
          "How much each run reads, of all replicas together. The next run continues there.",
        ),
        rate: usual(of.size, "20MiB", "The most that it reads in a second."),
      }),
    ),
    "",
    "Reads the replicas of a cluster's streams and compares them, to find damage that no server reports. Off without this key.",
  ),
  drill: usual(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "7d", "How often for each stream; or: never."),
        space: optional(
          of.size,
          "10GiB",
          "Disk space that a drill may use; default: $RELIGHT_DRILL_SPACE, or what is free.",
        ),
        "lift max age": optional(
          of.truth,
          "true",
          `Drill a restore with ${Flag.liftMaxAge}. Otherwise the drill notes how many messages have expired since the backup.`,
        ),
      }),
    ),
    "",
    "Restores streams into a nats-server of its own on this host, and compares every message. `drill: false` turns it off.",
  ),
  retention: usual(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "24h", "How often; or: never."),
        ...keepKeys,
        "max repack size": usual(
          of.size,
          "50GiB",
          "With retention per stream: how much data one run may rewrite to free space, also in each copy.",
        ),
      }),
    ),
    "",
    "Deletes backups that match no `keep` rule. Default: 48h, 168 hourly and 3650 daily ones. The last backup of a stream always stays.",
  ),
  copies: optional(
    named(
      "offsite",
      section({
        ...copyPlaceKeys,
        ...whenKeys,
        every: optional(time.long, "24h", "How often."),
        ...keepKeys,
      }),
      { pattern: "^[a-z0-9][a-z0-9-]*$", wanted: "small letters, digits and hyphens" },
    ),
    "",
    "Further repositories, by names that you choose. They get copies of the backups. Their `keep` rules replace the global ones, but not those of a stream.",
  ),

  alarms: usual(
    section({
      name: optional(
        of.text,
        "prod-eu",
        "Names this installation in alarms; default: its account, site and repository.",
      ),
      link: optional(
        of.link,
        "https://relight.example.com",
        "Alarms link to the web UI here; default: where it listens.",
      ),
      slack: optional(list(receiver), "$SLACK_WEBHOOK", "Incoming webhook."),
      alertmanager: optional(list(receiver), "http://127.0.0.1:9093", "Alertmanagers of Prometheus."),
      webhook: optional(list(receiver), "https://example.com/relight", "Gets each alarm and its end as JSON."),
      command: optional(of.placedCommand, "./page-on-call", "Shell command that gets each alarm as JSON on stdin."),
      subject: optional(
        of.subject,
        "relight.alarms",
        "Gets what `webhook` gets, on this subject of the first user above, or else of the system account.",
      ),
    }),
    "",
    "Who is told when something is wrong, and when it is over. An address with credentials: {url: ..., token: $TOKEN}",
  ),
  heartbeat: optional(
    receiver,
    "https://example.com/ping",
    "The agent calls this address after each fully successful backup. Have it alert you when the calls stop.",
  ),
  listen: usual(of.address, "127.0.0.1:8420", "Address of the web UI, /metrics, /healthz and /readyz."),
  page: usual(
    section({
      "sign in": optional(of.path, "users", "The people who may see it: relight web user alice >> users"),
      allow: optional(
        list(of.change),
        "[backup, restore, recover]",
        "What they may do besides looking; default: nothing. Each includes `backup`.",
      ),
      certificate: optional(of.path, "tls.crt", "Turns on TLS, which access from other hosts requires."),
      "certificate key": optional(of.path, "tls.key", "The key of that certificate."),
      "behind proxy": optional(
        of.link,
        "https://relight.example.com",
        "The web UI's public address, if a proxy provides TLS.",
      ),
    }),
    "",
    "Who sees the web UI. Default: only this host, and nothing can be changed there.",
  ),
} satisfies Keys;

export const configurationKind = section(keys);

/** What a file says, with defaults. */
export type Configuration = Values<typeof keys>;

export type When = Values<typeof whenKeys>;
