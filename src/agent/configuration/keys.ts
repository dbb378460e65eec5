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
  every: optional(time.short, "5m", "Interval between runs."),
  cron: optional(of.cron, '"0 3 * * *"', "Cron schedule, instead of `every`."),
  timezone: optional(of.timeZone, "Europe/Berlin", "Time zone for `cron`. Default: the host's time zone."),
} satisfies Keys;

export const parallelKeys = {
  parallel: optional(
    of.count,
    "2",
    "Maximum number of streams to back up concurrently. Default: up to 5 large and 12 small streams.",
  ),
} satisfies Keys;

/** The settings of all kinds of store. `storeSettingsOf` reads their values, so they need no types. */
function storeKeys(isCopy: boolean): object {
  const kinds: Readonly<Record<string, Kind<string>>> = { url: of.endpoint, file: of.path };
  const entries = storeOptions.flatMap(({ words, value, check, key }) => {
    const kind = check ? of.checkedText(check.wanted, check.fits) : (kinds[value] ?? of.text);
    return key && (isCopy || !key.onlyForCopies) ? [[words.join("_"), optional(kind, key.example, key.about)]] : [];
  });
  return Object.fromEntries(entries);
}

/** What opens a repository. */
export const repositoryKeys = {
  password_file: optional(
    of.path,
    "password",
    "File that contains the repository password. Default: $RELIGHT_PASSWORD_FILE, $RELIGHT_PASSWORD_COMMAND or $RELIGHT_PASSWORD.",
  ),
  password_command: optional(of.command, "pass relight", "Shell command that prints the repository password."),
  identity: optional(list(of.path), "key.txt", "age identity file (private key), instead of a password."),
} satisfies Keys;

/** Which backups stay. */
export const keepKeys = {
  keep_within: optional(time.age, "48h", "Keep all backups newer than this duration."),
  keep_last: optional(of.count, "10", "Keep the last n backups."),
  keep_hourly: optional(of.count, "168", "Keep the last n hourly backups."),
  keep_daily: optional(of.count, "3650", "Keep the last n daily backups."),
  keep_weekly: optional(of.count, "52", "Keep the last n weekly backups."),
  keep_monthly: optional(of.count, "24", "Keep the last n monthly backups."),
  keep_yearly: optional(of.count, "7", "Keep the last n yearly backups."),
  keep_point_in_time: optional(
    time.age,
    "7d",
    "How long to keep point-in-time recovery data for continuously backed-up streams. Default: 2d.",
  ),
} satisfies Keys;

const streamRetentionKeys = {
  retention: optional(section(keepKeys), "", "Retention rules for these streams. They override the global rules."),
} satisfies Keys;

const targetKeys = {
  rpo: optional(time.short, "5m", "Recovery point objective for the matching streams."),
  rto: optional(time.short, "10m", "Recovery time objective for the matching streams."),
  priority: optional(of.count, "1", "Streams with a higher priority are restored first by `relight restore`."),
  ...streamRetentionKeys,
} satisfies Keys;

/** The accounts, and how to connect to them. */
export const accountKeys = {
  context: optional(
    list(of.context),
    "prod",
    "nats CLI context (name or .json file) of the account to back up. Use a list for multiple accounts.",
  ),
  server: optional(of.text, "nats://127.0.0.1:4222", "NATS server URLs (comma-separated), instead of `context`."),
  creds: optional(list(of.path), "app.creds", "User credentials file for `server`. Use a list for multiple accounts."),
  user: optional(of.text, "backup", "NATS username, instead of `creds`."),
  password: optional(
    of.secretText("a string"),
    "$NATS_PASSWORD",
    "Password of the NATS user (not the repository password).",
  ),
  token: optional(of.secretText("a string"), "$NATS_TOKEN", "NATS authentication token, instead of `creds`."),
  nkey: optional(of.path, "app.nk", "NKEY seed file, instead of `creds`."),
  tls_ca: optional(
    of.path,
    "ca.pem",
    "CA certificate file used to verify the NATS server. Default: the system trust store.",
  ),
  tls_cert: optional(of.path, "client.pem", "TLS client certificate file for the connection to `server`."),
  tls_key: optional(of.path, "client-key.pem", "Private key file for `tls_cert`."),
  tls_first: optional(of.truth, "true", "Start the TLS handshake before the NATS server sends its INFO message."),
  js_domain: optional(of.text, "hub", "JetStream domain to use with `server`."),
} satisfies Keys;

/** The system account, and the ways from there into all others. */
export const siteKeys = {
  system_context: optional(
    of.context,
    "sys",
    "nats CLI context of the system account. Enables cluster monitoring and detects accounts that are not backed up.",
  ),
  system_creds: optional(
    of.path,
    "sys.creds",
    "System account credentials file for the same servers, instead of `system_context`.",
  ),
  all_accounts: optional(
    of.truth,
    "true",
    "Back up every account visible to the system account, including its JWT. New accounts are discovered at the next backup.",
  ),
  signing_keys: optional(
    of.path,
    "/etc/relight/keys",
    "Directory of account signing keys, used by `all_accounts` to issue short-lived users.",
  ),
  credentials_command: optional(
    of.command,
    "/usr/local/bin/nats-creds",
    "Shell command that prints the credentials for a given account, used by `all_accounts`.",
  ),
} satisfies Keys;

export const placeKeys = {
  repository: required(
    of.place,
    "/backups/nats",
    `Repository location: ${addressForms}. Create the repository with \`relight init\`.`,
  ),
  ...storeKeys(false),
  ...repositoryKeys,
} satisfies Keys;

export const siteNameKeys = {
  site: optional(
    of.siteName,
    "prod",
    "Site name of these servers, for a repository shared by multiple sites. Default: detected automatically.",
  ),
} satisfies Keys;

export const copyPlaceKeys = {
  repository: required(
    of.place,
    "s3://backups-dr/nats",
    "Location of the off-site copy, a separate repository with its own encryption keys. Create it with `relight init`.",
  ),
  ...storeKeys(true),
  ...repositoryKeys,
  password_file: optional(
    of.path,
    "offsite-password",
    "File that contains the password of the copy. Default: the main repository's password or identity.",
  ),
} satisfies Keys;

export const copyKeys = {
  ...copyPlaceKeys,
  ...whenKeys,
  every: optional(time.long, "24h", "Interval between runs."),
  ...keepKeys,
} satisfies Keys;

/** Which streams are backed up. */
export const choiceKeys = {
  include: optional(
    list(of.stream),
    '[ORDERS, "KV_*"]',
    "Streams to back up. `*` is a wildcard. Default: all streams.",
  ),
  exclude: optional(list(of.stream), '["TMP_*"]', "Streams to exclude from backups."),
  expect_purges: optional(
    list(of.stream),
    "[JOBS]",
    "Streams that can be purged, or whose consumers can miss messages, without raising an alarm.",
  ),
  expect_deletions: optional(
    list(of.stream),
    '["TENANT_*"]',
    "Streams that can be deleted without raising an alarm. Backups of a deleted stream expire normally. A disk failure still raises an alarm.",
  ),
  audit_events: optional(
    of.truth,
    "false",
    "Subscribe to JetStream API audit events to detect purges within seconds. Default: only in accounts without leaf node connections, because a large event can close such a connection.",
  ),
} satisfies Keys;

/** What the backups promise. */
export const promiseKeys = {
  rpo: optional(
    time.short,
    "15m",
    "Recovery point objective: the maximum acceptable data loss. By default, backups run three times per RPO interval.",
  ),
  rto: optional(time.short, "1h", "Recovery time objective: the maximum acceptable time to restore a stream."),
  targets: optional(
    named("ORDERS", section(targetKeys), { checkName: of.checkTargetName }),
    "",
    "Overrides per stream name or pattern. The last matching entry wins. `retention` is matched separately from the other keys.",
  ),
} satisfies Keys;

const webKeys = {
  users_file: optional(
    of.path,
    "users",
    "File that lists the web UI's users. To add one, append the output of `relight web user NAME`.",
  ),
  allow: optional(
    list(of.change),
    "[backup, restore, recover]",
    "Actions that signed-in users can run. `restore` and `recover` also allow `backup`. Default: none.",
  ),
  tls_cert: optional(of.path, "tls.crt", "TLS certificate file. Access from other hosts requires TLS."),
  tls_key: optional(of.path, "tls.key", "Private key file for `tls_cert`."),
  public_url: optional(
    of.link,
    "https://relight.example.com",
    "Public URL of the web UI, if a reverse proxy terminates TLS.",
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
    `This agent's shard, as index/count. The index starts at 0. Overridden by ${Flag.shard} and $RELIGHT_SHARD.`,
  ),

  ...promiseKeys,

  backup: usual(section({ ...whenKeys, ...parallelKeys }), "", "Backup schedule. Default: derived from `rpo`."),
  compare_within: optional(
    time.long,
    "7d",
    "How often all backed-up messages are compared with the live stream. The work is spread across backups.",
  ),
  verify: usual(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "24h", "Interval between runs, or `never`."),
        read: usual(
          of.percentage,
          "1%",
          "Percentage of the stored data that each verification reads, selected at random.",
        ),
      }),
    ),
    "",
    "Checks the integrity of the repository.",
  ),
  verify_replicas: optional(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "1h", "Interval between runs, or `never`."),
        read: usual(
          of.size,
          "1GiB",
          "Amount of data to read per run, across all replicas. Each run resumes where the previous run stopped.",
        ),
        rate: usual(of.size, "20MiB", "Maximum amount of replica data to read per second."),
      }),
    ),
    "",
    "Compares stream replicas to detect corruption that the servers do not report. Disabled by default.",
  ),
  drill: usual(
    switchable(
      section({
        ...whenKeys,
        every: optional(time.longOrNever, "7d", "Interval between drills of each stream, or `never`."),
        space: optional(
          of.size,
          "10GiB",
          "Maximum disk space for a drill. Default: $RELIGHT_DRILL_SPACE, or the available space.",
        ),
        lift_max_age: optional(
          of.truth,
          "true",
          `Also restore messages older than max_age in drills, like ${Flag.liftMaxAge}. By default, a drill only reports how many have expired.`,
        ),
      }),
    ),
    "",
    "Restores streams into a temporary nats-server on this host and compares every message. Set `drill: false` to disable drills.",
  ),
  retention: usual(
    switchable(
      section(
        {
          ...whenKeys,
          every: optional(time.longOrNever, "24h", "Interval between runs, or `never`."),
          ...keepKeys,
          max_repack_size: usual(
            of.size,
            "50GiB",
            "Maximum amount of data that per-stream retention repacks, per run and repository.",
          ),
        },
        { mainKey: "keep_within" },
      ),
    ),
    "",
    "Deletes backups that match no `keep_*` rule. Default: keep all backups for 48h, plus 168 hourly and 3650 daily backups. The latest backup of each stream is always kept.",
  ),
  copies: optional(
    named("offsite", section(copyKeys), {
      rule: { pattern: "^[a-z0-9][a-z0-9-]*$", wanted: "lowercase letters, digits and hyphens" },
    }),
    "",
    "Off-site copies of the repository, by name. Their `keep_*` rules override the global rules, but not per-stream rules.",
  ),

  alarms: usual(
    section(
      {
        name: optional(
          of.text,
          "prod-eu",
          "Name of this installation in notifications. Default: its account, site and repository.",
        ),
        link: optional(
          of.link,
          "https://relight.example.com",
          "Web UI URL to link to in notifications. Default: the `listen` address.",
        ),
        slack: optional(list(receiver), "$SLACK_WEBHOOK", "Slack incoming webhook URL."),
        alertmanager: optional(list(receiver), "http://127.0.0.1:9093", "Prometheus Alertmanager URL."),
        webhook: optional(
          list(receiver),
          "https://example.com/relight",
          "URL that receives raised and resolved alarms as JSON.",
        ),
        command: optional(
          of.placedCommand,
          "./page-on-call",
          "Shell command that receives each alarm as JSON on stdin.",
        ),
        subject: optional(
          of.subject,
          "relight.alarms",
          "NATS subject to publish alarms to, in the same JSON format as `webhook`. Uses the first configured account, or the system account if there is none.",
        ),
      },
      { mainKey: "webhook" },
    ),
    "",
    "Notification channels for alarms. For a URL that requires credentials, use `{url: ..., token: $TOKEN}`.",
  ),
  heartbeat: optional(
    receiver,
    "https://example.com/ping",
    "URL to ping after each fully successful backup. Use it with a monitor that alerts when the pings stop.",
  ),
  listen: usual(of.address, "127.0.0.1:8420", "Listen address for the web UI, /metrics, /healthz and /readyz."),
  web: usual(
    section(webKeys, { note: "the web UI is always enabled, at the `listen` address" }),
    "",
    "Access to the web UI. Default: read-only, from this host only, with the token from `relight web url`.",
  ),
} satisfies Keys;

export const configurationKind = section(keys);

/** What a file says, with defaults. */
export type Configuration = Values<typeof keys>;

export type When = Values<typeof whenKeys>;
