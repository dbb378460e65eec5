import { RelightError } from "../../errors.ts";
import { inParallel } from "../../system/in-parallel.ts";
import { redactUrl } from "../../text/redact-url.ts";
import { claimsOf } from "./account-jwt.ts";
import type { SiteServer } from "./site.ts";
import { askOne, type SystemLink } from "./system-requests.ts";

/** How a server signs its answers. */
export interface Sender {
  readonly id: string;
  readonly name: string;
  readonly ver: string;
  readonly cluster?: string;
  readonly domain?: string;
  readonly tags?: readonly string[] | null;
}

interface Varz {
  readonly host: string;
  readonly port: number;
  readonly system_account?: string;
  readonly trusted_operators_jwt?: readonly string[] | null;
  readonly leafnodes?: number;
  readonly jetstream?: {
    readonly config?: { readonly max_memory?: number; readonly max_storage?: number } | null;
    readonly limits?: object | null;
    readonly meta?: MetaGroup | null;
  };
  readonly [other: string]: unknown;
}

export interface MetaGroup {
  readonly cluster_size?: number;
  readonly replicas?: readonly { readonly name: string }[] | null;
}

interface Jsz {
  readonly accounts?: number;
  readonly account_details?:
    | readonly {
        readonly id: string;
        readonly stream_detail?: readonly { readonly name: string }[] | null;
      }[]
    | null;
}

export interface LeafLink {
  /** Of the server at the other end. */
  readonly name?: string;
  readonly account: string;
  /** Whether the other end is the hub. Servers before 2.10 do not tell. */
  readonly is_spoke?: boolean;
}

/** What one server tells. */
export interface ServerSurvey {
  readonly sender: Sender;
  readonly server: SiteServer;
  readonly operators: readonly string[];
  readonly systemAccount: string | undefined;
  readonly meta: MetaGroup | undefined;
  /** The ids of the accounts that it has loaded. */
  readonly loaded: readonly string[];
  /** The streams that it holds, for each account with JetStream. */
  readonly streams: ReadonlyMap<string, readonly string[]>;
  readonly leafs: readonly LeafLink[];
}

/** Throws what `askOne` throws. */
export async function surveyServer(link: SystemLink, sender: Sender): Promise<ServerSurvey> {
  const [varz, accountz] = await Promise.all([
    askOne<Varz>(link, sender.id, "VARZ"),
    askOne<{ readonly accounts?: readonly string[] | null }>(link, sender.id, "ACCOUNTZ"),
  ]);
  const loaded = accountz.accounts ?? [];
  const leafz = varz.leafnodes ? await askOne<{ leafs?: readonly LeafLink[] | null }>(link, sender.id, "LEAFZ") : {};
  return {
    sender,
    loaded,
    server: describeServer(sender, varz, loaded),
    leafs: leafz.leafs ?? [],
    operators: varz.trusted_operators_jwt ?? [],
    systemAccount: varz.system_account,
    meta: varz.jetstream?.meta ?? undefined,
    streams: varz.jetstream?.config ? await listStreams(link, sender.id, loaded) : new Map(),
  };
}

const accountsPerPage = 64;

async function listStreams(link: SystemLink, id: string, loaded: readonly string[]): Promise<ServerSurvey["streams"]> {
  const found = new Map<string, readonly string[]>();
  const ask = async (which: object): Promise<Jsz> => {
    const page = await askOne<Jsz>(link, id, "JSZ", { accounts: true, streams: true, ...which });
    for (const account of page.account_details ?? []) {
      found.set(
        account.id,
        (account.stream_detail ?? []).map(({ name }) => name),
      );
    }
    return page;
  };
  let total = 0;
  for (let offset = 0, isFull = true; isFull; offset += accountsPerPage) {
    const page = await ask({ offset, limit: accountsPerPage });
    total = page.accounts ?? 0;
    isFull = (page.account_details?.length ?? 0) >= accountsPerPage;
  }
  if (found.size >= total) return found;
  // Old servers do not sort the first page, and an account that comes or goes shifts the pages.
  const { accounts } = await askOne<{ readonly accounts?: readonly string[] | null }>(link, id, "ACCOUNTZ");
  const unseen = [...new Set([...loaded, ...(accounts ?? [])])].filter((account) => !found.has(account));
  await inParallel(unseen, 4, async (account) => {
    total = Math.min(total, (await ask({ account, limit: 1 })).accounts ?? 0);
  });
  if (found.size >= total) return found;
  throw new RelightError("API_ERROR", `the server listed only ${found.size} of ${total} accounts`);
}

/** The fields of VARZ that come from the configuration. */
const settings = [
  "host",
  "port",
  "http_host",
  "http_port",
  "https_port",
  "tls_required",
  "tls_verify",
  "metadata",
  "max_connections",
  "max_subscriptions",
  "max_control_line",
  "max_payload",
  "max_pending",
  "ping_interval",
  "ping_max",
  "write_deadline",
  "auth_timeout",
  "tls_timeout",
  "system_account",
  "cluster",
  "gateway",
  "leaf",
  "mqtt",
  "websocket",
];

function describeServer(sender: Sender, varz: Varz, loaded: readonly string[]): SiteServer {
  const { config, limits } = varz.jetstream ?? {};
  const operators = (varz.trusted_operators_jwt ?? []).map((jwt) => claimsOf(jwt).sub);
  const told = {
    ...Object.fromEntries(settings.map((key) => [key, varz[key]])),
    jetstream: { ...config, limits },
    operators,
    accounts: operators.length > 0 ? [] : loaded.filter((id) => id !== "$G" && id !== "$SYS"),
  };
  return {
    // A server without a name makes one up at each start.
    name: sender.name === sender.id ? `${varz.host}:${varz.port}` : sender.name,
    version: sender.ver,
    cluster: sender.cluster ?? null,
    domain: sender.domain || null,
    tags: sender.tags ?? [],
    jetstream: config ? { maxMemory: config.max_memory ?? 0, maxStorage: config.max_storage ?? 0 } : null,
    settings: (tidy(told) ?? {}) as SiteServer["settings"],
  };
}

/** Leaves out empty values and passwords in addresses. Lists are sorted, because some have no fixed order. */
function tidy(value: unknown): unknown {
  if (typeof value === "string") return value === "" ? undefined : redactUrl(value);
  if (typeof value !== "object" || value === null) return value ?? undefined;
  if (Array.isArray(value)) {
    const items = value.map(tidy).filter((item) => item !== undefined);
    return items.length === 0 ? undefined : items.sort((a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1));
  }
  const entries = Object.entries(value).flatMap(([key, item]) => {
    const kept = tidy(item);
    return kept === undefined ? [] : [[key, kept] as const];
  });
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
