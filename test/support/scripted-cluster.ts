// A cluster without servers. The test sets what probes see and how requests are answered. Planning, the ledger, the
// recovery loop and the steps are the product's own.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { mock } from "node:test";
import { ClusterObserver } from "../../src/cluster/apply/cluster-observer.ts";
import type { RecoveryRequest } from "../../src/cluster/apply/recovery-request.ts";
import type { Probe } from "../../src/cluster/state/cluster-state.ts";
import type { Ledger } from "../../src/cluster/state/ledger.ts";
import { ScriptedConnection } from "./scripted-steps.ts";
import {
  n3Gone,
  now,
  remembered,
  replicated,
  type Situation,
  shortOfN3,
  sketchRequest,
  three,
  unanswered,
  withSpare,
} from "./sketch-situation.ts";
import { SleeplessClock } from "./test-clock.ts";

/** n3 is gone, and had one of three replicas of ORDERS. */
export const degraded: Situation = {
  servers: withSpare,
  ...n3Gone,
  streams: [shortOfN3()],
  memory: [remembered("ORDERS", three)],
};
/** n3 is gone, and had the only replica of ONE. */
export const lostR1: Situation = { ...degraded, streams: [unanswered("ONE")], memory: [remembered("ONE", ["n3"])] };
/** {@link degraded} after the removal of n3. */
export const healed: Situation = {
  servers: ["n1", "n2", "n4"],
  streams: [replicated("ORDERS", ["+n1", "+n2", "+n4"], "n1")],
};

/** Ends a recovery that a bug keeps in its loop. */
const maxProbes = 1_500;

export class ScriptedCluster extends ScriptedConnection implements Disposable {
  /** What the next probe sees. */
  situation: Situation;
  probes = 0;
  onProbe = (): void => {};
  readonly clock = new SleeplessClock();
  readonly abort = new AbortController();
  readonly options = { clock: this.clock, signal: this.abort.signal };
  readonly directory = mkdtempSync(join(tmpdir(), "relight-test-"));
  readonly request: RecoveryRequest;
  readonly #query = mock.method(ClusterObserver.prototype, "queryServers", async () => this.#probe());

  /** `afterRemoval`: the situation once a server has been removed. */
  constructor(situation: Situation, afterRemoval: Situation = healed) {
    super();
    this.situation = situation;
    this.clock.time = Date.parse(now);
    const { ledger, words } = sketchRequest(situation);
    const path = join(this.directory, "C.json");
    writeFileSync(path, JSON.stringify(ledger));
    this.request = { system: this.connection, account: this.session, words, ledger: path, tool: "test", maxWaitMs: 0 };
    this.handlers["SERVER.REMOVE"] = () => {
      this.situation = afterRemoval;
    };
  }

  get ledger(): Ledger {
    return JSON.parse(readFileSync(this.request.ledger, "utf8"));
  }

  #probe(): Probe {
    assert.ok(++this.probes < maxProbes, "the recovery does not end");
    this.onProbe();
    return { ...sketchRequest(this.situation).clusterState.later, takenAt: new Date(this.clock.time).toISOString() };
  }

  [Symbol.dispose](): void {
    this.#query.mock.restore();
    rmSync(this.directory, { recursive: true, force: true });
  }
}
