import { Cron } from "croner";
import { isSiteName } from "../../repository/known-site.ts";
import { parseShard } from "../../repository/snapshots/shard.ts";
import { holdsRepository, localAfterAll, seemsRemote } from "../../repository/store/other-spellings.ts";
import { insteadOfCredentials } from "../../repository/store/store-kinds.ts";
import { suspectedList } from "../../text/comma-list.ts";
import { nearestName } from "../../text/nearest-name.ts";
import { hasUserInfo } from "../../text/redact-url.ts";
import { sizeIn } from "../../text/size.ts";
import { holdsSecret } from "../../text/without-secrets.ts";
import { parseListenAddress } from "../listen.ts";
import { type ConfigurationText, nameOf } from "./configuration-text.ts";
import { type Kind, scalar, switchOf } from "./kinds.ts";

export const text = scalar("a string", { type: "string" }, (typed) => typed);

export const checkedText = (wanted: string, fits: (typed: string) => boolean): Kind<string> =>
  scalar(wanted, { type: "string" }, (typed) => (fits(typed) ? typed : undefined));

export const command = scalar("a command", { type: "string" }, (typed) => typed, { variables: "none" });

/** A shell command that runs in the directory of the file. */
export interface PlacedCommand {
  readonly command: string;
  readonly directory: string;
}

export const placedCommand = scalar(
  "a command",
  { type: "string" },
  (typed, file): PlacedCommand => ({ command: typed, directory: file.resolvePath(".") }),
  { variables: "none" },
);

/** A name or a pattern, with or without its account. */
export const stream = scalar(
  "a stream name or pattern",
  { type: "string" },
  (typed, file, node) => {
    const name = typed.slice(typed.lastIndexOf("/") + 1);
    if (/\s/.test(name))
      throw new TypeError(
        `stream names cannot contain spaces, got "${typed}"; for multiple streams, use ${asList(typed, node)}`,
      );
    const written = nameOf(node);
    if (/[.>]/.test(name)) file.doubt(node, `"${written}" matches no stream: stream names cannot contain "." or ">"`);
    if (suspectedList(typed))
      file.doubt(
        node,
        `"${written}" is treated as a single stream name; for multiple streams, use ${asList(typed, node)}`,
      );
    return typed;
  },
  { variables: "in braces" },
);

/** The YAML list that the user probably meant. The value of a variable may be a secret, so it is not repeated. */
function asList(typed: string, node: unknown): string {
  const names = typed === nameOf(node) ? typed.split(/[\s,]+/).filter(Boolean) : ["ORDERS", "KV_*"];
  return `a list: [${names.map((name) => JSON.stringify(name)).join(", ")}]`;
}

export function checkTargetName(node: unknown, file: ConfigurationText): void {
  const name = nameOf(node);
  if (suspectedList(name))
    file.doubt(node, `"${name}" is treated as a single stream name; for multiple streams, add one entry each`);
}

export const path = scalar("a path", { type: "string" }, pathIn);

function pathIn(typed: string, file: ConfigurationText): string {
  if (holdsSecret(typed)) throw new TypeError("expected a path, got the contents of a file");
  if (!/\p{Cc}/u.test(typed)) return file.resolvePath(typed);
  throw new TypeError("the path contains a control character; put paths with backslashes in single quotes");
}

/** By name, or by path where it ends in ".json". */
export const context = scalar("a context name", { type: "string" }, (typed, file) =>
  /\.json$/i.test(typed) ? file.resolvePath(typed) : typed,
);

export const count = scalar("a positive integer", { type: "integer", minimum: 1 }, (typed) =>
  /^[1-9]\d{0,8}$/.test(typed) ? Number(typed) : undefined,
);

export const shard = scalar(
  "a shard such as 0/4 (four shards are numbered 0/4 to 3/4)",
  { type: "string", pattern: "^\\d+/\\d+$" },
  parseShard,
);

export const siteName = scalar('a site name (letters, digits, ".", "_" and "-")', { type: "string" }, (typed) =>
  isSiteName(typed) ? typed : undefined,
);

/** In bytes. A bare number is refused, because nobody means bytes. */
export const size = scalar("a size such as 10GiB", { type: "string" }, (typed) =>
  /[a-z]/i.test(typed) ? sizeIn(typed) : undefined,
);

export const truth = scalar("true or false", { type: "boolean" }, switchOf);

/** As a share: 5% is 0.05. */
export const percentage = scalar(
  "a percentage such as 5%",
  { type: "string", pattern: "^\\d+(\\.\\d+)? ?%$" },
  (typed) => {
    const percent = /^\d+(?:\.\d+)?\s?%$/.test(typed) ? Number.parseFloat(typed) : Number.NaN;
    return percent <= 100 ? percent / 100 : undefined;
  },
);

export const cron = scalar("a cron expression such as `0 3 * * *`", { type: "string" }, (typed) => {
  const checked = Cron.validate(typed);
  if (!checked.valid)
    throw new TypeError(`invalid cron expression "${typed}": ${checked.message.replace("CronPattern: ", "")}`);
  if (/^\d{4}-/.test(typed)) return undefined;
  if (new Cron(typed).nextRun() === null) throw new RangeError(`cron expression "${typed}" never matches any date`);
  return typed;
});

export const timeZone = scalar("a time zone such as Europe/Berlin", { type: "string" }, (typed) => {
  try {
    return new Intl.DateTimeFormat("en", { timeZone: typed }).resolvedOptions().timeZone;
  } catch {
    const nearest = nearestName(typed, Intl.supportedValuesOf("timeZone"));
    throw new RangeError(`unknown time zone "${typed}"${nearest ? `; did you mean ${nearest}?` : ""}`);
  }
});

/** A value that no error and no ConfigMap may show. */
export const secretText = (wanted: string, parse = (given: string): string | undefined => given): Kind<string> =>
  scalar(wanted, { type: "string" }, parse, { isSecret: true });

const isWebAddress = (address: string): boolean => /^https?:$/.test(URL.parse(address)?.protocol ?? "");
const asWebAddress = (address: string): string | undefined => (isWebAddress(address) ? address : undefined);

/** Of a receiver. Its path is often the secret that lets a caller in. */
export const webAddress = secretText("a URL such as https://example.com/hook", asWebAddress);

/** Of a store. It is no secret, but errors do not repeat it, because it may hold a password. */
export const endpoint: Kind<string> = {
  ...secretText("an HTTP or HTTPS URL such as https://minio.example.com", asWebAddress),
  isSecret: false,
};

/** An address that others get to see. */
export const link = scalar(
  "a URL without credentials, such as https://relight.example.com",
  { type: "string" },
  (address) => (isWebAddress(address) && !hasUserInfo(address) ? address : undefined),
  { isUnquoted: true },
);

/** Of a repository. Logs, alarms and reports show it. */
export const place = scalar("a path or URL", { type: "string" }, (typed, file, node) => {
  const instead = insteadOfCredentials(typed);
  if (instead !== undefined) throw new TypeError(`the URL must not contain credentials; ${instead} instead`);
  const resolved = pathIn(typed, file);
  if (!seemsRemote(typed)) return resolved;
  if (!holdsRepository(resolved)) return typed;
  file.doubt(node, localAfterAll(resolved));
  return resolved;
});

export const subject = scalar(
  "a subject such as relight.alarms",
  { type: "string" },
  (typed) => (/^[^\s.*>]+(?:\.[^\s.*>]+)*$/.test(typed) ? typed : undefined),
  { variables: "in braces" },
);

/** Where others can ask the agent. */
export const address = scalar("an address such as 127.0.0.1:8420", { type: "string" }, parseListenAddress);

const changes = ["backup", "restore", "recover"] as const;

/** What people can do on the page. */
export const change = scalar("backup, restore or recover", { enum: changes }, (typed) =>
  changes.find((one) => one === typed),
);
