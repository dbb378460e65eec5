import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { Flag } from "../../hints/flag.ts";

type NamedStep = Pick<PlanStep, "id" | "kind" | "target">;

/** What a step changes: "n2", "APP/ORDERS", "APP/ORDERS > billing" or "APP/ORDERS on n2". */
export function targetOf({ id, kind, target: { server, account, stream, consumer } }: NamedStep): string {
  // The id of this kind contains wording that is frozen, so that saved plans stay valid.
  if (kind === "add-node" && server === null) return "(any suitable server)";
  if (stream === null) return server ?? id.slice(kind.length + 1);
  const name = `${account}/${stream}${consumer === null ? "" : ` > ${consumer}`}`;
  return server === null ? name : `${name} on ${server}`;
}

/** Plans call a decision of the operator "ask". */
export const verbOf = ({ kind }: Pick<PlanStep, "kind">): string => (kind === "ask" ? "review" : kind);

/** A step in a few words: "peer-remove n2", "decide on APP/ORDERS". */
export const stepName = (step: NamedStep): string => `${verbOf(step)} ${targetOf(step)}`;

/** The decisions that blockers ask an operator for, by the blockers' codes, with the flag that gives each. */
const decisions: readonly (readonly [codes: RegExp, flag: string, effect: string])[] = [
  [
    /^(r1-uncovered|last-copy|survivor-.*|survivors-differ|no-copy)$/,
    `${Flag.backups} <dir>`,
    "restore from a backup directory",
  ],
  [
    /^(r1-uncovered|last-copy|survivor-.*|survivors-differ|no-copy)$/,
    `${Flag.allowLoss} ACCOUNT/STREAM`,
    "accept the data loss",
  ],
  [/^add-node$/, Flag.withoutSpare, "accept fewer replicas"],
  [/^inventory-unseen$/, `${Flag.accountContext} <name>`, "add another account by context"],
  [/^inventory-unseen$/, `${Flag.accountCreds} <file>`, "add another account by credentials file"],
  [/^inventory-unseen$/, `${Flag.allowLoss} 'ACCOUNT/*'`, "accept data loss for the whole account"],
  [/^(may-come-back|meta-quorum)$/, `${Flag.gone} <server>`, "declare the server permanently lost"],
  [/^(on-purpose|written-since)$/, `${Flag.restore} ACCOUNT/STREAM`, "restore the stream"],
  [/^(on-purpose|written-since)$/, `${Flag.accept} ACCOUNT/STREAM`, "accept the stream's current state"],
];

/** The flags that give the decisions these blockers ask for. */
export function decisionFlags(codes: ReadonlySet<string>): readonly (readonly [flag: string, effect: string])[] {
  return decisions
    .filter(([pattern]) => [...codes].some((code) => pattern.test(code)))
    .map(([, flag, effect]) => [flag, effect]);
}

/** The same as lines of text; none when there is nothing to decide. */
export function decisionLines(codes: ReadonlySet<string>): readonly string[] {
  const flags = decisionFlags(codes);
  const width = Math.max(0, ...flags.map(([flag]) => flag.length));
  const lines = flags.map(([flag, effect]) => `    ${flag.padEnd(width)}  ${effect}`);
  return lines.length === 0 ? [] : ["  Options:", ...lines];
}
