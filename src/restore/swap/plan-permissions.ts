import { isRelightError, type RelightError } from "../../errors.ts";
import { landingOf } from "../../jetstream/account-guard.ts";
import { requestError } from "../../jetstream/api-error.ts";
import { isAllowed } from "../../jetstream/is-allowed.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { findLanding, type SubjectRule } from "../../jetstream/landing.ts";
import { permissionDenied } from "../../jetstream/permission-denied.ts";
import { inParallel } from "../../system/in-parallel.ts";

/** The permissions that a plan requires. */
export interface NeededPermissions {
  /** Subjects without wildcards. */
  readonly publish: readonly string[];
  /** The subjects of a stream, if the plan publishes to some of them. */
  readonly publishToSome?: readonly string[] | undefined;
  readonly subscribe?: readonly string[] | undefined;
}

export interface UserPermissions {
  readonly publish?: SubjectRule | null;
  readonly subscribe?: SubjectRule | null;
}

/** Returns a PERMISSION_DENIED error if the user cannot carry out a plan. It changes nothing. */
export type PermissionCheck = (needed: NeededPermissions) => Promise<RelightError | undefined>;

const concurrency = 16;
/** Probes stop once this many plans have passed and none has failed. */
const sampleSize = 50;

/**
 * One request reads the user's permissions, whatever the number of plans. Before 2.10, and for a user who may not ask, the
 * check sends requests that the server rejects. Deletions, resets and messages have no such request, and pass then.
 */
export function permissionCheck(api: JetStreamApi): PermissionCheck {
  let reading: Promise<UserPermissions | undefined> | undefined;
  let probesLeft = sampleSize;
  return async (needed) => {
    if (needed.publish.length === 0 && !needed.publishToSome?.length) return undefined;
    reading ??= readPermissions(api);
    const permissions = await reading;
    if (permissions) return findDenial(permissions, needed, api.prefix);
    if (probesLeft-- <= 0) return undefined;
    const denial = await probeSubjects(api, needed.publish.filter(isHarmlessToProbe));
    if (denial) probesLeft = Number.POSITIVE_INFINITY;
    return denial;
  };
}

/** Runs a {@link permissionCheck} on each plan, and returns the errors. */
export async function findDeniedPlans<Plan>(
  api: JetStreamApi,
  needs: ReadonlyMap<Plan, NeededPermissions>,
): Promise<ReadonlyMap<Plan, RelightError>> {
  const check = permissionCheck(api);
  const denied = new Map<Plan, RelightError>();
  await inParallel([...needs], concurrency, async ([plan, needed]) => {
    const denial = await check(needed);
    if (denial) denied.set(plan, denial);
  });
  return denied;
}

/** Undefined if the server does not report them. They are read again, because a reload may have changed them. */
async function readPermissions({ connection, timeoutMs, account }: JetStreamApi): Promise<UserPermissions | undefined> {
  const landing = landingOf(connection);
  // Relight has issued this user itself, with the permissions for its work.
  if (!landing && account !== undefined) return {};
  // Another request would only log another violation.
  if (landing && !landing.told) return undefined;
  const { told } = await findLanding(connection, { timeoutMs, jwt: undefined });
  return told && (told.permissions ?? {});
}

/** The error for the first permission that is missing. `prefix` is that of the JetStream API. Pure. */
export function findDenial(
  permissions: UserPermissions,
  { publish, publishToSome = [], subscribe = [] }: NeededPermissions,
  prefix: string,
): RelightError | undefined {
  // A server maps the prefix of its own domain away before it checks the permission.
  const withoutDomain = (subject: string): string =>
    subject.startsWith(`${prefix}.`) ? `$JS.API${subject.slice(prefix.length)}`.replace("$JS.API.$KV", "$KV") : subject;
  const mayPublish = (subject: string): boolean =>
    isAllowed(subject, permissions.publish) || isAllowed(withoutDomain(subject), permissions.publish);
  const mayPublishSome = publishToSome.some((pattern) => allowsPartOf(pattern, permissions.publish));
  const subject = publish.find((needed) => !mayPublish(needed)) ?? (mayPublishSome ? undefined : publishToSome[0]);
  if (subject !== undefined) return permissionDenied({ operation: "publish", subject });
  const unheard = subscribe.find((pattern) => !allowsPartOf(pattern, permissions.subscribe));
  return unheard === undefined ? undefined : permissionDenied({ operation: "subscribe", subject: unheard });
}

/** Whether some subject that matches `pattern` may be allowed. */
function allowsPartOf(pattern: string, rule: SubjectRule | null | undefined): boolean {
  const tokens = pattern.split(".");
  const overlaps = (allowed: string): boolean => {
    const others = allowed.split(".");
    for (const [at, token] of tokens.entries()) {
      const other = others[at];
      if (other === undefined) return false;
      if (token === ">" || other === ">") return true;
      if (token !== other && token !== "*" && other !== "*") return false;
    }
    return tokens.length === others.length;
  };
  // "a.*" denies only a part of "a.>".
  const deny = rule?.deny?.filter((denied) => tokens.at(-1) !== ">" || denied.endsWith(">"));
  return (!rule?.allow?.length || rule.allow.some(overlaps)) && isAllowed(pattern, { deny: deny ?? null });
}

/** An empty request deletes a stream or resets a consumer, and subscribers would receive a message. */
const isHarmlessToProbe = (subject: string): boolean =>
  /^\$JS\.SNAPSHOT\.RESTORE\.|\.STREAM\.(?:RESTORE|CREATE|UPDATE|PURGE|LEADER\.STEPDOWN)\.[^.]+$|\.CONSUMER\.CREATE\.[^.]+\.[^.]+$/.test(
    subject,
  ) && subject.startsWith("$JS.");

/**
 * Servers refuse `seq` together with `keep`, and no message has this subject. An empty request would purge everything,
 * and so would one that is not JSON.
 */
const refusedPurge = JSON.stringify({ filter: "_RELIGHT.PERMISSION", seq: 1, keep: 1 });

/** An empty request would move the leader, and so would one that is not JSON. */
const refusedStepDown = JSON.stringify({ placement: 0 });

function refusedBody(subject: string, prefix: string): string {
  if (subject.startsWith(`${prefix}.STREAM.PURGE.`)) return refusedPurge;
  return subject.startsWith(`${prefix}.STREAM.LEADER.STEPDOWN.`) ? refusedStepDown : "";
}

/** Sends an invalid request to each subject. Returns the error of the first that the user may not publish to. */
export async function probeSubjects(
  { connection, prefix, timeoutMs }: JetStreamApi,
  subjects: readonly string[],
): Promise<RelightError | undefined> {
  for (const subject of subjects) {
    try {
      await connection.request(subject, refusedBody(subject, prefix), { timeout: timeoutMs });
    } catch (error) {
      const known = requestError(subject, error, connection.isClosed());
      if (isRelightError(known, "PERMISSION_DENIED")) return known;
    }
  }
  return undefined;
}
