import { shellCommand } from "../../hints/shell-command.ts";
import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { groupDigits, nameList } from "../../text/text.ts";
import type { Alarm } from "./alarm.ts";
import type { RepositoryFacts } from "./facts.ts";
import { replicaChecks } from "./replica-checks.ts";
import type { ReplicaDamage } from "./replicas-report.ts";

/** One alarm for each stream with damaged replicas. Pure. */
export function replicaAlarms(facts: Pick<RepositoryFacts, "newest">): readonly Alarm[] {
  return replicaChecks(facts).flatMap(({ account, stream, damage }): readonly Alarm[] => {
    if (damage === undefined) return [];
    const key = keyOf({ account, stream });
    // The agent reads in parts. Only a reading of the whole stream proves that another replica has everything.
    const command = shellCommand`relight cluster verify --deep --stream ${key} ${{ typed: damage.typed }}`;
    return [
      {
        id: `damaged-replica ${key}`,
        kind: "cluster",
        code: "damaged-replica",
        account,
        stream,
        streams: [key],
        since: damage.since,
        until: null,
        text: `${key}: ${replicaDamageText(damage)}`,
        hint: `To check all replicas and print the repair steps, run: ${command}`,
      },
    ];
  });
}

/** "the replica on n1 is damaged at sequence 4,041". Pure. */
export function replicaDamageText({ servers, range: [first, last] }: ReplicaDamage): string {
  const who = servers.length > 1 ? `replicas on ${nameList(servers)} are` : `replica on ${nameList(servers)} is`;
  const where =
    first === last
      ? `at sequence ${groupDigits(first)}`
      : `between sequences ${groupDigits(first)} and ${groupDigits(last)}`;
  return `the ${who} damaged ${where}`;
}
