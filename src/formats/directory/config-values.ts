import { type ErrorCode, RelightError } from "../../errors.ts";

type Kind = "number" | "int32" | "duration" | "switch" | "text" | "texts" | "time";
/** An array stands for a list of its one shape. The field "*" stands for all fields. */
type Shape = Kind | readonly [Shape] | { readonly [field: string]: Shape };

const all = (kind: Kind, fields: string): Record<string, Shape> =>
  Object.fromEntries(fields.split(" ").map((field) => [field, kind]));
const transform = all("text", "src dest");
const origin: Shape = {
  ...all("text", "name filter_subject"),
  opt_start_seq: "number",
  opt_start_time: "time",
  subject_transforms: [transform],
  external: all("text", "api deliver"),
  consumer: all("text", "name deliver_subject"),
};
/** Source: nats-server server/stream.go (`StreamConfig`). */
const stream: Shape = {
  ...all("text", "name description retention discard storage compression persist_mode"),
  ...all("number", "max_consumers max_msgs max_bytes max_msgs_per_subject num_replicas first_seq"),
  ...all("duration", "max_age duplicate_window subject_delete_marker_ttl"),
  ...all("switch", "no_ack sealed deny_delete deny_purge allow_rollup_hdrs allow_direct mirror_direct allow_msg_ttl"),
  ...all("switch", "discard_new_per_subject allow_msg_counter allow_atomic allow_msg_schedules allow_batched"),
  max_msg_size: "int32",
  subjects: "texts",
  placement: { cluster: "text", tags: "texts" },
  mirror: origin,
  sources: [origin],
  subject_transform: transform,
  republish: { ...transform, headers_only: "switch" },
  consumer_limits: { inactive_threshold: "duration", max_ack_pending: "number" },
  metadata: { "*": "text" },
};

/** The values that servers know. Newer servers may know more, all in lower case. */
export const configWords: Readonly<Record<string, readonly string[]>> = {
  retention: ["limits", "interest", "workqueue"],
  discard: ["old", "new"],
  storage: ["file", "memory"],
  compression: ["none", "s2"],
  persist_mode: ["default", "async"],
};

const nanoseconds = "a duration in nanoseconds";
const time = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)$/;
const isText = (value: unknown): value is string => typeof value === "string";

/** For each kind: what a value has to be, and a function that returns it with the right type, or undefined. */
const kinds: Readonly<Record<Kind, readonly [string, (value: unknown) => unknown]>> = {
  number: ["an integer", (value) => wholeNumber(value, 2 ** 64)],
  int32: ["an integer below 2147483648", (value) => wholeNumber(value, 2 ** 31 - 1)],
  duration: [nanoseconds, (value) => wholeNumber(value, 2 ** 63)],
  switch: ["true or false", (value) => [true, false].find((one) => one === value || String(one) === value)],
  text: ["a string", (value) => (isText(value) ? value : undefined)],
  texts: ["a list of strings", (value) => ([value].flat().every(isText) ? [value].flat() : undefined)],
  time: [
    "a timestamp such as 2026-01-31T12:00:00Z",
    (value) => (isText(value) && time.test(value) ? value : undefined),
  ],
};

type Fields = { readonly [key: string]: unknown };

export interface ValueOptions {
  readonly name: string;
  readonly code: ErrorCode;
  /** Returns the line of a field. */
  readonly line: (field: string) => number | undefined;
}

/**
 * Returns a stream's configuration with the types that a server expects: numbers and booleans in quotes are converted.
 * Throws an error of the given code, with the line, for ambiguous values.
 */
export function settleConfigValues<Config extends Fields>(config: Config, { name, code, line }: ValueOptions): Config {
  const refuse = (path: readonly string[], value: unknown, wanted: string): never => {
    const field = path.join(".");
    const where = line(field) ?? line(path.slice(0, -1).join("."));
    const at = where === undefined ? name : `${name}, line ${where}`;
    throw new RelightError(code, `${at}: "${field}" must be ${wanted}, but found ${JSON.stringify(value)}`, {
      context: { path: name, field },
      hint:
        wanted === nanoseconds
          ? "Specify the duration in nanoseconds, for example 3600000000000 for one hour."
          : "Fix the value and run the command again.",
    });
  };
  const settle = (value: unknown, shape: Shape, path: readonly string[]): unknown => {
    if (typeof shape === "string") return kinds[shape][1](value) ?? refuse(path, value, kinds[shape][0]);
    if (Array.isArray(shape)) return [value].flat().map((one, at) => settle(one, shape[0], [...path, String(at)]));
    if (typeof value !== "object" || value === null || Array.isArray(value)) return refuse(path, value, "an object");
    const shapes = shape as Readonly<Record<string, Shape>>;
    const fields = Object.entries(value).map(([field, inner]) => {
      const own = shapes[Object.hasOwn(shapes, field) ? field : "*"];
      return [field, own && inner !== null && inner !== undefined ? settle(inner, own, [...path, field]) : inner];
    });
    return Object.fromEntries(fields);
  };
  const settled = settle(config, stream, []) as Record<string, unknown>;
  for (const [field, known] of Object.entries(configWords)) {
    const value = config[field];
    if (!isText(value) || value === "") continue;
    const word = value.trim().toLowerCase();
    settled[field] = /^[a-z0-9_]+$/.test(word) ? word : refuse([field], value, known.join(" or "));
  }
  return settled as Config;
}

function wholeNumber(value: unknown, most: number): number | undefined {
  const number = isText(value) && isExactNumber(value) ? Number(value) : value;
  return typeof number === "number" && Number.isInteger(number) && Math.abs(number) <= most ? number : undefined;
}

/** Whether a text is a whole number that converts without loss. */
const isExactNumber = (text: string): boolean =>
  /^\s*-?\d{1,19}\s*$/.test(text) && BigInt(Number(text)) === BigInt(text.trim());
