import { readFileSync } from "node:fs";
import { flushCompileCache } from "node:module";
import type { NatsConnection } from "@nats-io/nats-core";
import { recoverCluster } from "../../src/cluster/apply/recover-cluster.ts";
import type { RecoveryEvent } from "../../src/cluster/apply/recovery-request.ts";
import { noWords } from "../../src/cluster/plan/plan-request.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { openTestSession } from "./open-test-session.ts";
import { connectAsSystem } from "./recovery-cluster.ts";

/** The input of a recovery process that kills itself, as JSON in its first argument. */
export interface KilledRecovery {
  readonly url: string;
  readonly gone: readonly string[];
  readonly ledger: string;
  readonly backups?: string;
  /** The directory of a repository without encryption. */
  readonly repository?: string;
  /** The file of an earlier probe. */
  readonly earlier: string;
  readonly killAt: KillPoint;
}

/** When the process kills itself: before a request, after its answer, or at an event of a step. Null: never. */
export type KillPoint =
  | { readonly request: string; readonly when: "before" | "after" }
  | { readonly event: RecoveryEvent["kind"]; readonly step: string; readonly text?: string }
  | null;

// A process that is killed saves nothing, so the next one would strip the types of all modules again.
flushCompileCache();

const told = JSON.parse(process.argv[2] ?? "") as KilledRecovery;
const { killAt } = told;
const end = (): void => void process.kill(process.pid, "SIGKILL");

function watch(connection: NatsConnection): void {
  if (killAt === null || !("request" in killAt)) return;
  const request = connection.request.bind(connection);
  connection.request = async (subject, ...rest) => {
    const meant = subject.includes(killAt.request);
    if (meant && killAt.when === "before") end();
    const answer = await request(subject, ...rest);
    if (meant) end();
    return answer;
  };
}

await using session = await openTestSession(told.url, "4s");
const system = await connectAsSystem(told.url);
watch(session.api.connection);
watch(system);
const outcome = await recoverCluster(
  {
    system,
    account: session,
    words: { ...noWords, gone: told.gone },
    backups: told.backups ? [told.backups] : [],
    repository: told.repository ? await Repository.open(new DiskStore(told.repository), {}) : undefined,
    ledger: told.ledger,
    earlier: JSON.parse(readFileSync(told.earlier, "utf8")),
    maxWaitMs: 60_000,
    tool: "test",
  },
  {
    onEvent: (event) => {
      if (killAt === null || !("event" in killAt) || event.kind !== killAt.event || !("step" in event)) return;
      const text = event.kind === "progress" ? event.text : "";
      if (event.step.id.startsWith(killAt.step) && text.includes(killAt.text ?? "")) end();
    },
  },
);
await system.close();
process.stdout.write(JSON.stringify(outcome));
