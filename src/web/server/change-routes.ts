import { RelightError } from "../../errors.ts";
import { isStreamName } from "../../formats/directory/backup-json.ts";
import { parseMessageId } from "../../formats/message-id.ts";
import { Flag } from "../../hints/flag.ts";
import { hintWith } from "../../hints/hint.ts";
import { suggested } from "../../hints/shell-command.ts";
import { requireMoment } from "../../time/moment.ts";
import type { Change } from "./access/access-settings.ts";
import type {
  AgentDocument,
  ClusterDocument,
  JobDocument,
  JobsDocument,
  ReleaseRequest,
  RestorePlanDocument,
  RestoreRequest,
} from "./api.ts";
import type { Route } from "./http/routes.ts";
import { type Ask, agentDocument, mayBackUp } from "./read-routes.ts";

/** What plans changes, begins them, and tells how they go on. */
export const changeRoutes: readonly Route<(ask: Ask) => Promise<unknown>>[] = [
  { method: "POST", path: "/api/restore/plan", answer: planRestore },
  { method: "POST", path: "/api/undo/plan", answer: planUndo },
  { method: "POST", path: "/api/restore", answer: restore },
  {
    method: "POST",
    path: "/api/release/plan",
    answer: ({ body, services }) => services.planRelease(releaseRequest(body)),
  },
  { method: "POST", path: "/api/release", answer: release },
  { method: "POST", path: "/api/backups", answer: backUp },
  { method: "GET", path: "/api/cluster", answer: cluster },
  { method: "GET", path: "/api/cluster-picture", answer: ({ services, signal }) => services.recovery.picture(signal) },
  { method: "POST", path: "/api/recover", answer: recover },
  { method: "GET", path: "/api/jobs", answer: runningJob },
  { method: "GET", path: "/api/jobs/:id", answer: async ({ words: [id = ""], services }) => services.jobs.get(id) },
];

/** Changes nothing, so everybody who sees the web UI may ask. */
function planRestore({ body, services, session, signal }: Ask): Promise<RestorePlanDocument> {
  return services.restore.plan(restoreRequest(body), { user: session.user, signal });
}

function planUndo({ body, services, session, signal }: Ask): Promise<RestorePlanDocument> {
  const viewer = { user: session.user, signal };
  if (body.incident !== undefined) return services.restore.planIncident(text(body, "incident"), viewer);
  const { account, stream, append, keepOrder, tail, to: at = null } = body;
  const key = body.key === undefined ? undefined : text(body, "key");
  const consumer = body.consumer === undefined ? undefined : text(body, "consumer");
  const revision = body.revision === undefined ? undefined : text(body, "revision");
  if (revision !== undefined) {
    parseMessageId(revision);
    if (key === undefined || at !== null || consumer !== undefined)
      throw new RelightError("USAGE", '"revision" requires "key", and cannot be used with "to" or "consumer"');
  }
  // The engine takes patterns, in which these would stand for other names too.
  const isPattern = key?.includes("*") || (key?.includes(">") && String(stream).startsWith("KV_"));
  if (isPattern && revision === undefined) {
    throw new RelightError("USAGE", `cannot select "${key}" individually, because its name contains a wildcard`, {
      hint: `Run the undo from the command line with ${Flag.key}, and review the plan before confirming.`,
    });
  }
  return services.restore.plan(
    {
      ...restoreRequest({ account, stream, at, append, keepOrder, tail, merge: true }),
      isUndo: true,
      key,
      revision,
      consumer,
    },
    viewer,
  );
}

async function restore({ body, services, session, signal }: Ask): Promise<JobDocument> {
  const user = permittedUser(session, "restore");
  return await services.restore.begin({ plan: text(body, "plan"), confirm: text(body, "confirm") }, user, signal);
}

/** Whoever may replace a stream may also give up what it has lost. */
async function release({ body, services, session }: Ask): Promise<JobDocument> {
  const user = permittedUser(session, "restore");
  return await services.release(
    { ...releaseRequest(body), plan: text(body, "plan"), confirm: text(body, "confirm") },
    user,
  );
}

function releaseRequest(body: Ask["body"]): ReleaseRequest {
  if (body.incident !== undefined) return { incident: text(body, "incident") };
  const { account, stream } = restoreRequest({ ...body, at: null });
  return { account, stream };
}

async function runningJob({ services: { jobs } }: Ask): Promise<JobsDocument> {
  const { lastRecovery } = jobs;
  if (!jobs.running) return { running: null, lastRecovery };
  const { id, what, user, startedAt } = jobs.running;
  return { running: { id, what, user, startedAt }, lastRecovery };
}

async function backUp(ask: Ask): Promise<AgentDocument> {
  if (!mayBackUp(ask.session)) throw notAllowed("backup");
  const work = ask.work?.();
  if (!work) {
    throw new RelightError("NOT_ALLOWED", "backups can only be started from the active agent's web UI", {
      hint: hintWith`Open the active agent's web UI, or run: ${suggested`relight backup`}`,
    });
  }
  await work.backUpNow();
  return await agentDocument(ask);
}

function cluster({ query, services, session, signal }: Ask): Promise<ClusterDocument> {
  return services.recovery.plan(query.getAll("gone"), { user: session.user, signal });
}

async function recover({ body, services, session }: Ask): Promise<JobDocument> {
  const user = permittedUser(session, "recover");
  const { confirm } = body;
  const typed = Array.isArray(confirm) ? confirm.map(String) : [];
  return services.recovery.begin({ plan: text(body, "plan"), confirm: typed }, user);
}

function permittedUser({ user, allow }: Ask["session"], change: Change): string {
  if (user !== null && allow.includes(change)) return user;
  throw notAllowed(change);
}

const notAllowed = (action: string): RelightError =>
  new RelightError("NOT_ALLOWED", `the ${action} action is not enabled in the web UI`, {
    hint: "Use the command line instead, or enable the action for signed-in users. See docs/web.md.",
  });

function restoreRequest(body: Ask["body"]): RestoreRequest {
  const at = body.at === null ? null : requireMoment(text(body, "at")).time.toISOString();
  const { as = null, replace = false, merge = false, others = [] } = body;
  if (!Array.isArray(others) || !others.every((name) => typeof name === "string" && isStreamName(name))) {
    throw new RelightError("USAGE", '"others" must be a list of stream names');
  }
  if (others.length > 0 && as !== null) throw new RelightError("USAGE", '"as" requires a single stream');
  if (merge === true && (replace === true || as !== null)) {
    throw new RelightError("USAGE", '"merge" cannot be combined with "replace" or "as"');
  }
  const keepOrder = body.keepOrder === true;
  if (keepOrder && merge !== true) throw new RelightError("USAGE", '"keepOrder" requires "merge"');
  if (as !== null && !(typeof as === "string" && isStreamName(as))) {
    throw new RelightError("USAGE", `invalid stream name "${as}"`, {
      hint: "Stream names cannot contain whitespace, dots, slashes, * or >.",
    });
  }
  // nats-server 2.9 does not tell the name of an account, so it may be empty.
  const account = body.account === "" ? "" : text(body, "account");
  const append = merge === true && typeof body.append === "boolean" ? body.append : undefined;
  const ways = { replace: replace === true, merge: merge === true, append, keepOrder, tail: body.tail === true };
  return { account, stream: text(body, "stream"), others, at, as, ...ways };
}

function text(body: Ask["body"], name: string): string {
  const value = body[name];
  if (typeof value === "string" && value !== "") return value;
  throw new RelightError("USAGE", `missing required field "${name}"`);
}
