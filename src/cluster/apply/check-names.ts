import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { nameList } from "../../text/text.ts";
import type { OperatorWords } from "../plan/plan-request.ts";
import type { Probe } from "../state/cluster-state.ts";
import { isKnown, knownOr } from "../state/known.ts";
import { type Ledger, streamKey } from "../state/ledger.ts";
import { isMeant } from "../state/peer-id.ts";

/** The facts that names are checked against. */
export interface KnownNames {
  readonly probe: Probe;
  readonly ledger: Ledger | undefined;
  /** Names of the streams that have a backup. */
  readonly inBackups: readonly string[];
}

/**
 * Checks the names that the operator gave, because a mistyped name must not be ignored. Throws USAGE for an unknown
 * name.
 */
export function checkNames(words: OperatorWords, knownNames: KnownNames): void {
  checkServers(words, knownNames);
  checkCluster(words, knownNames);
  checkStreams(words, knownNames);
}

function checkServers({ gone, drain }: OperatorWords, { probe, ledger }: KnownNames): void {
  // Without the system account, the servers are unknown and nothing is planned.
  if (!isKnown(probe.sight.system)) return;
  const members = isKnown(probe.meta) ? knownOr(probe.meta.peers, []) : [];
  const servers = [...probe.servers, ...members, ...(ledger?.servers ?? [])];
  refuseUnknown(
    { [Flag.gone]: gone, [Flag.drain]: drain },
    (typedName) => servers.some((server) => isMeant(typedName, server)),
    {
      message: (names) => `server ${names} not found in this cluster`,
      // The peer id stands for a server without a name.
      hint: `Known servers: ${nameList([...new Set(servers.map(({ name, peer }) => name ?? peer))].sort())}.`,
    },
  );
}

function checkCluster({ cluster }: OperatorWords, { probe }: KnownNames): void {
  if (cluster === undefined || !isKnown(probe.sight.system)) return;
  const running = probe.servers.filter(({ answers }) => answers === true);
  const clusters = new Set(running.flatMap((server) => knownOr(server.cluster, null) ?? []));
  refuseUnknown({ [Flag.cluster]: [cluster] }, (name) => clusters.has(name), {
    message: (name) => `no running servers found in cluster ${name}`,
    hint: `Clusters with running servers: ${nameList([...clusters].sort())}.`,
  });
}

function checkStreams({ released, restore }: OperatorWords, { probe, ledger, inBackups }: KnownNames): void {
  const { accounts } = probe;
  const ledgerStreams = ledger?.streams ?? [];
  const streams = new Set([
    ...accounts.flatMap(({ name, streams }) => streams.map((stream) => streamKey(name, stream.name))),
    ...ledgerStreams.map(({ account, name }) => streamKey(account, name)),
  ]);
  const names = new Set([...accounts.map(({ name }) => name), ...ledgerStreams.map(({ account }) => account)]);
  const exists = (typedName: string): boolean => {
    const account = typedName.slice(0, typedName.indexOf("/"));
    const stream = typedName.slice(account.length + 1);
    if (!names.has(account)) return false;
    if (stream === "*" || streams.has(typedName) || inBackups.includes(stream)) return true;
    // If an account could not list its streams, the stream may be there.
    return accounts.some(({ name, inventory }) => name === account && !isKnown(inventory));
  };
  refuseUnknown({ [Flag.allowLoss]: released, [Flag.restore]: restore }, exists, {
    message: (unknown) => `stream ${unknown} not found in the cluster or in any backup`,
    hint: `Specify streams as ACCOUNT/STREAM. Known accounts: ${nameList([...names].sort())}.`,
  });
}

function refuseUnknown(
  flags: Readonly<Record<string, readonly string[]>>,
  exists: (typedName: string) => boolean,
  { message, hint }: { readonly message: (names: string) => string; readonly hint: string },
): void {
  for (const [flag, words] of Object.entries(flags)) {
    const unknown = words.filter((typedName) => !exists(typedName));
    if (unknown.length > 0) throw new RelightError("USAGE", `${flag}: ${message(nameList(unknown))}`, { hint });
  }
}
