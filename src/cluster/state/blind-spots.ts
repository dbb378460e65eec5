import { Flag } from "../../hints/flag.ts";
import type { ObservedStream, Probe } from "./cluster-state.ts";
import { isKnown, isUnknown, type Unknown, type UnknownReason } from "./known.ts";

/** A part of the cluster that Relight could not see. */
export interface BlindSpot {
  /** What is not seen, and what that means. */
  readonly what: string;
  readonly why: UnknownReason;
  /** What the server or the client said; null: nothing. */
  readonly detail: string | null;
  /** How to see it. */
  readonly hint: string;
}

const systemFlags = `${Flag.systemCreds}, ${Flag.systemUser} or ${Flag.systemContext}`;

const hints: Readonly<Record<UnknownReason, string>> = {
  "no-system-credential": `pass system account credentials with ${systemFlags}`,
  "no-account-credential": `pass account credentials with ${Flag.accountContext} or ${Flag.accountCreds}`,
  "no-answer": "retry in 30 seconds",
  "not-told": "retry in 30 seconds",
  forbidden: "grant this user publish permission on the denied subject",
  refused: `specify a system account user in ${systemFlags}`,
};

/** Why the user may not see a stream's consumers; empty: it may. */
function hiddenConsumers(consumers: ObservedStream["consumers"]): readonly Unknown[] {
  const known = isUnknown(consumers) ? [consumers] : consumers.map(({ leader }) => leader);
  return known
    .filter((one) => isUnknown(one))
    .filter(({ unseen }) => unseen === "forbidden")
    .slice(0, 1);
}

/** Everything that a probe could not see, so that nobody takes the missing parts for healthy. */
export function blindSpots({ sight, meta, servers, accounts }: Probe): readonly BlindSpot[] {
  const spots: BlindSpot[] = [];
  // Some facts only the leader of the meta group knows. Looking again does not help while there is none.
  const headless = isKnown(meta) && meta.leader === null ? "restart enough servers to elect a meta leader" : undefined;
  const add = (what: string, { unseen, detail }: Unknown, hint = hints[unseen]): void => {
    spots.push({ what, why: unseen, detail: detail ?? null, hint });
  };
  if (isUnknown(sight.system)) {
    const what = sight.standalone
      ? "the server's version, storage and health, and other accounts"
      : "servers, meta group, other accounts and per-replica state";
    add(what, sight.system);
  } else if (isUnknown(meta) && servers.length > 1) {
    add("the meta group", meta);
  } else if (isKnown(meta) && isUnknown(meta.peers)) {
    add("meta group membership, so offline servers may not be listed", meta.peers, headless);
  }
  const silent = servers.filter(({ jetstream, answers }) => answers === true && isUnknown(jetstream));
  for (const { name, jetstream } of silent) if (isUnknown(jetstream)) add(`JetStream on ${name}`, jetstream);
  for (const { name, jetstream, answers } of servers) {
    if (answers === true && isKnown(jetstream) && jetstream.enabled && isUnknown(jetstream.streams)) {
      add(`the replicas on ${name}`, jetstream.streams);
    }
  }
  const { unopened = [] } = sight;
  for (const { account, reason, hint } of unopened) {
    const clause = hint.replace(/^\w/, (letter) => letter.toLowerCase()).replace(/\.$/, "");
    add(`offline R1 streams in account ${account}`, { unseen: "no-account-credential", detail: reason }, clause);
  }
  const others = accounts
    .filter(({ inventory }) => isUnknown(inventory) && inventory.unseen === "no-account-credential")
    .filter(({ name }) => !unopened.some(({ account }) => account === name));
  if (others.length > 0) {
    add(
      `offline R1 streams in ${others.length === 1 ? "account" : "accounts"} ` +
        `${others.map(({ name }) => name).join(", ")}`,
      { unseen: "no-account-credential" },
    );
  }
  for (const { name, inventory } of accounts) {
    if (isUnknown(inventory) && inventory.unseen !== "no-account-credential") {
      const hint = inventoryHint(inventory.unseen, headless);
      add(`the stream list of account ${name}, so offline R1 streams may not be shown`, inventory, hint);
    }
  }
  const hidden = accounts.flatMap(({ streams }) => streams.flatMap(({ consumers }) => hiddenConsumers(consumers)));
  if (hidden[0]) add(`the consumers of ${hidden.length === 1 ? "a stream" : `${hidden.length} streams`}`, hidden[0]);
  if (isUnknown(sight.account) && sight.account.unseen !== "no-account-credential") {
    add("the name of this account", sight.account, "grant this user publish permission on $SYS.REQ.USER.INFO");
  }
  return spots;
}

function inventoryHint(reason: UnknownReason, noLeaderHint: string | undefined): string {
  // A list is "not-told" only if a server outside this cluster may have sent it.
  if (reason === "not-told") return "move the standalone server to a separate JetStream domain";
  if (reason === "forbidden") return hints.forbidden;
  return noLeaderHint ?? hints[reason === "refused" ? "no-answer" : reason];
}
