import type { PlanStep } from "../../cluster/plan/cluster-plan.ts";
import { stepObject, stepVerb } from "../../cluster/plan/step-label.ts";
import { Flag } from "../../hints/flag.ts";

type NamedStep = Pick<PlanStep, "id" | "kind" | "target">;

/** What a step changes: "n2", "APP/ORDERS", "APP/ORDERS > billing" or "APP/ORDERS on n2". */
export function targetOf({ id, target: { server, account, stream, consumer } }: NamedStep): string {
  if (stream === null) return stepObject(id, server);
  const name = `${account}/${stream}${consumer === null ? "" : ` > ${consumer}`}`;
  return server === null ? name : `${name} on ${server}`;
}

export const verbOf = ({ kind }: Pick<PlanStep, "kind">): string => stepVerb(kind);

/** A step in a few words: "peer-remove n2", "review APP/ORDERS". */
export const stepName = (step: NamedStep): string => `${verbOf(step)} ${targetOf(step)}`;

/** The decisions that blockers ask an operator for, by the blockers' codes, with the flag that gives each. */
const decisions: readonly (readonly [codes: RegExp, flag: string, effect: string])[] = [
  [
    /^(r1-uncovered|last-copy|survivor-.*|survivors-differ|no-copy)$/,
    `${Flag.backups} <dir>`,
    "use the backups in this directory",
  ],
  [
    /^(r1-uncovered|last-copy|survivor-.*|survivors-differ|no-copy)$/,
    `${Flag.allowLoss} ACCOUNT/STREAM`,
    "continue even if this stream loses messages",
  ],
  [/^add-node$/, Flag.withoutSpare, "continue with fewer replicas than configured"],
  [/^inventory-unseen$/, `${Flag.accountContext} <name>`, "connect to another account with this context"],
  [/^inventory-unseen$/, `${Flag.accountCreds} <file>`, "connect to another account with these credentials"],
  [/^inventory-unseen$/, `${Flag.allowLoss} 'ACCOUNT/*'`, "continue even if this account loses streams"],
  [/^(may-come-back|meta-quorum)$/, `${Flag.gone} <server>`, "declare the server permanently lost"],
  [/^(on-purpose|written-since)$/, `${Flag.restore} ACCOUNT/STREAM`, "restore this stream from its backup"],
  [/^(on-purpose|written-since)$/, `${Flag.accept} ACCOUNT/STREAM`, "keep this stream as it is now"],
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

interface EndedStep {
  readonly state: string;
  readonly error?: { readonly message: string } | null | undefined;
}

export function stepOutcomeText({ state, error }: EndedStep): string {
  if (state === "done") return "done";
  return state === "failed" ? `FAILED: ${error?.message}` : "cancelled";
}
