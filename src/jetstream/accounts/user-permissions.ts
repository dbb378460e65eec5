import { advisorySubjects, auditSubject, statisticsSubject } from "../advisory-subjects.ts";
import { isAllowed } from "../is-allowed.ts";
import type { SubjectRule } from "../landing.ts";

/** What a session is for. It decides what an issued user may do: see docs/design/permissions.md. */
export type Purpose = "backup" | "restore" | "recovery";

export interface UserNeeds {
  readonly purpose: Purpose;
  readonly domain: string | null;
  readonly inboxPrefix?: string | undefined;
  /** False if no stream is restored into memory, which before 2.15 means to publish its messages. Default true. */
  readonly publishes?: boolean | undefined;
}

const reading = [
  "INFO",
  "STREAM.LIST",
  "STREAM.NAMES",
  "STREAM.INFO.*",
  "STREAM.MSG.GET.*",
  "STREAM.SNAPSHOT.*",
  "CONSUMER.LIST.*",
  "CONSUMER.NAMES.*",
  "CONSUMER.INFO.>",
  "CONSUMER.CREATE.>",
  "DIRECT.GET.>",
];

/** The subjects that a user must be allowed to publish and to subscribe to. Pure. */
export function userPermissions({ purpose, domain, inboxPrefix = "_INBOX", publishes = true }: UserNeeds): {
  readonly publish: readonly string[];
  readonly subscribe: readonly string[];
} {
  // Restores hold their lock here. A backup asks it whether the restore of a blocked stream is alive.
  const lock = [...new Set(["_INBOX", inboxPrefix])].map((prefix) => `${prefix}.relight-turn`);
  const subscribe = [`${inboxPrefix}.>`, ...(inboxPrefix === "_INBOX" ? [] : ["_INBOX.relight-turn"])];
  // A swap listens on the stream's subjects, to keep what is published while the stream is blocked.
  if (purpose !== "backup" && publishes) return { publish: [">"], subscribe: [">"] };
  // A server checks the subject of its own domain after it has mapped it to $JS.API.
  const prefixes = domain === null ? ["$JS.API"] : ["$JS.API", `$JS.${domain}.API`];
  const api = prefixes.flatMap((prefix) => (purpose === "backup" ? reading : [">"]).map((one) => `${prefix}.${one}`));
  const merging = [`${inboxPrefix}.relight-merge.*`, "$KV.>", "$O.>"];
  const more =
    purpose === "backup" ? ["$JS.SNAPSHOT.ACK.>", statisticsSubject] : ["$JS.SNAPSHOT.>", "$JS.ACK.>", ...merging];
  return {
    publish: [...api, ...more, ...lock, `${inboxPrefix}.relight-merge`, "$JS.FC.>", "$SYS.REQ.USER.INFO"],
    subscribe:
      purpose === "backup" ? [...subscribe, ...advisorySubjects, auditSubject, "$JS.API.STREAM.UPDATE.*"] : subscribe,
  };
}

/** Whether a user with this rule can do all that an issued one does with streams. Pure. */
export function isEnough(publish: SubjectRule | null | undefined, needs: UserNeeds): boolean {
  const needed = userPermissions(needs).publish.filter((subject) => /^(?:>|\$(?:JS|KV|O)\.)/.test(subject));
  return needed.every((subject) => isAllowed(subject, publish));
}
