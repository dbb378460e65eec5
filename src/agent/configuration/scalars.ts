import { Cron } from "croner";
import { requireDuration } from "../../duration.ts";
import { hasUserInfo } from "../../redact-url.ts";
import { parseListenAddress } from "../listen.ts";
import { type Kind, nearestName, scalar } from "./kinds.ts";

export const text = scalar("a text", { type: "string" }, (typed) => typed);

export const path = scalar("a path", { type: "string" }, (typed, file) => file.resolvePath(typed));

/** By name, or by path where it ends in ".json". */
export const context = scalar("the name of a context", { type: "string" }, (typed, file) =>
  /\.json$/i.test(typed) ? file.resolvePath(typed) : typed,
);

const durations = "(\\d+(\\.\\d+)?(ms|[smhdwMy]))+";

/** In milliseconds. */
export const duration = scalar("a duration such as 5m", { type: "string", pattern: `^${durations}$` }, (typed) => {
  const ms = requireDuration(typed, "this value");
  return ms > 0 ? ms : undefined;
});

/** The same, or Infinity. */
export const interval = scalar(
  "a duration such as 24h, or never",
  { type: "string", pattern: `^(never|${durations})$` },
  (typed) => {
    const ms = typed === "never" ? Number.POSITIVE_INFINITY : requireDuration(typed, "this value");
    return ms > 0 ? ms : undefined;
  },
);

export const count = scalar("a whole number above 0", { type: "integer", minimum: 1 }, (typed) =>
  /^[1-9]\d{0,8}$/.test(typed) ? Number(typed) : undefined,
);

export const truth = scalar("true or false", { type: "boolean" }, (typed) =>
  typed === "true" || typed === "false" ? typed === "true" : undefined,
);

/** As a share: 5% is 0.05. */
export const percentage = scalar(
  "a percentage such as 5%",
  { type: "string", pattern: "^\\d+(\\.\\d+)?%$" },
  (typed) => {
    const percent = /^\d+(?:\.\d+)?%$/.test(typed) ? Number.parseFloat(typed) : Number.NaN;
    return percent <= 100 ? percent / 100 : undefined;
  },
);

export const cron = scalar("a cron pattern such as 0 3 * * *", { type: "string" }, (typed) => {
  const checked = Cron.validate(typed);
  if (!checked.valid)
    throw new TypeError(`"${typed}" is not a cron pattern: ${checked.message.replace("CronPattern: ", "")}`);
  return /^\d{4}-/.test(typed) ? undefined : typed;
});

export const timeZone = scalar("a time zone such as Europe/Berlin", { type: "string" }, (typed) => {
  try {
    return new Intl.DateTimeFormat("en", { timeZone: typed }).resolvedOptions().timeZone;
  } catch {
    const nearest = nearestName(typed, Intl.supportedValuesOf("timeZone"));
    throw new RangeError(`there is no time zone "${typed}"${nearest ? `; did you mean ${nearest}?` : ""}`);
  }
});

/** A value that no error may show. `$NAME` takes it from the environment. */
export function secretText(wanted: string, parse = (given: string): string | undefined => given): Kind<string> {
  return scalar(wanted, { type: "string" }, (typed) => {
    const [, variable] = /^\$\{?(\w+)\}?$/.exec(typed) ?? [];
    const given = variable === undefined ? typed : process.env[variable];
    if (given === undefined) throw new TypeError(`the variable ${variable} is not set`);
    const value = parse(given);
    if (value === undefined)
      throw new TypeError(`${variable === undefined ? "this" : `$${variable}`} is not ${wanted}`);
    return value;
  });
}

export const webAddress = secretText("an address such as https://example.com/hook", (address) =>
  /^https?:$/.test(URL.parse(address)?.protocol ?? "") ? address : undefined,
);

/** An address that others get to see. */
export const link = secretText("an address without a password, such as https://relight.example.com", (address) =>
  /^https?:$/.test(URL.parse(address)?.protocol ?? "") && !hasUserInfo(address) ? address : undefined,
);

/** Of a repository. Logs, alarms and reports show it. */
export const place = scalar("a path", { type: "string" }, (typed, file) => {
  if (!hasUserInfo(typed)) return file.resolvePath(typed);
  throw new TypeError("this address holds credentials; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY instead");
});

export const subject = scalar("a subject such as relight.alarms", { type: "string" }, (typed) =>
  /^[^\s.*>]+(?:\.[^\s.*>]+)*$/.test(typed) ? typed : undefined,
);

/** Where others can ask the agent. */
export const address = scalar("an address such as 127.0.0.1:8420", { type: "string" }, parseListenAddress);

/** What people can do on the page. */
export const change = scalar("restore or recover", { enum: ["restore", "recover"] }, (typed) =>
  typed === "restore" || typed === "recover" ? typed : undefined,
);
