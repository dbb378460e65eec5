import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { sketchClusterState, sketchProbe } from "../../../test/support/sketch-cluster.ts";
import { consumer } from "../../../test/support/sketch-health.ts";
import {
  backup,
  remembered,
  replicated,
  sketchRequest,
  three,
  unanswered,
  whole,
} from "../../../test/support/sketch-situation.ts";
import { advise } from "../../cluster/advice/advise.ts";
import { clusterStatus } from "../../cluster/diagnose/cluster-status.ts";
import type { PlanRequest } from "../../cluster/plan/plan-request.ts";
import type { ObservedStream, Probe } from "../../cluster/state/cluster-state.ts";
import { nowhere } from "../../hints/suggested-commands.ts";
import { renderClusterStatus, type StatusView } from "./cluster-status.ts";
import { terminalText } from "./print-text.ts";
import { noteWhereabouts } from "./suggest.ts";

function assertFitsScreen(text: string): void {
  const lines = text.trimEnd().split("\n");
  const rows = lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / 80)), 0);
  // One row is left for the notice about the second probe.
  assert.ok(rows <= 23, text);
  // Only commands may be wider, because a line break would keep them from being pasted.
  assert.deepEqual(
    lines.filter((line) => line.length > 80 && !/^ +relight /.test(line)),
    [],
  );
}

describe("the state of a cluster as text", () => {
  /** The first line for servers in these clusters. */
  const headline = (clusters: readonly string[]): string | undefined => {
    const probe = sketchProbe(["n1", "n2", "n3"], []);
    const servers = probe.servers.map((server, index) => ({ ...server, cluster: clusters[index] ?? "" }));
    const clusterState = sketchClusterState({ ...probe, servers });
    return renderClusterStatus(clusterStatus(clusterState), clusterState, { all: false, color: false }).split("\n")[0];
  };

  it("names the cluster, or all clusters that gateways join", () => {
    assert.equal(headline(["C", "C", "C"]), "ok    Cluster C, 0 streams");
    assert.equal(headline(["west", "east", "west"]), "ok    Clusters east and west, 0 streams");
    assert.equal(headline([]), "ok    Cluster, 0 streams");
  });
});

describe("the status of a cluster that has lost one of three servers", () => {
  const streams = ["APP", "BILLING"].flatMap((account) =>
    Array.from({ length: 15 }, (_, index) => {
      const servers = index % 2 === 0 ? three : [`n${(index % 3) + 1}`];
      return { account, name: `ORDERS_${index + 10}`, servers };
    }),
  );
  const isLost = ({ servers }: (typeof streams)[number]): boolean => String(servers) === "n3";

  // With these flags, each suggested command takes more than one row.
  const flags = "--system-context sys --context app --account-context billing -r /backups/nats".split(" ");
  before(() => noteWhereabouts({ ...nowhere, cluster: { status: flags, plan: flags, apply: flags } }));
  after(() => noteWhereabouts(nowhere));

  function lostServerRequest({ hasBackups = true, hasCredentials = true } = {}): PlanRequest {
    const observed = streams
      .filter((stream) => hasCredentials || !isLost(stream))
      .map((stream) => {
        const { account, name, servers } = stream;
        if (isLost(stream)) return unanswered(name, { account });
        const peers = servers.map((server) => (server === "n3" ? "-n3" : (`+${server}` as const)));
        return replicated(name, peers, servers[0] ?? null, { account });
      });
    const accounts = [...Map.groupBy(observed, ({ account }) => account)].map(([name, own]) => {
      return {
        name,
        inventory: hasCredentials ? ("complete" as const) : { unseen: "no-account-credential" as const },
        streams: own,
      };
    });
    return sketchRequest({
      servers: ["n1", "n2", "!n3"],
      memory: streams.map(({ account, name, servers }) => remembered(name, servers, { account })),
      backups: hasBackups ? streams.map(({ account, name }) => backup(name, 480, { account })) : [],
      earlier: (probe) => ({ ...probe, accounts }),
      later: (probe) => ({ ...probe, accounts }),
    });
  }

  function render(request: PlanRequest, view: Partial<StatusView>): string {
    const { clusterState, ledger } = request;
    const options = { all: false, color: false, advice: advise(request), ...view };
    return terminalText(renderClusterStatus(clusterStatus(clusterState, ledger), clusterState, options), view.width);
  }

  const withBackups = lostServerRequest();
  const cases: Readonly<Record<string, PlanRequest>> = {
    "with backups": withBackups,
    "without backups": lostServerRequest({ hasBackups: false }),
    "without account credentials": lostServerRequest({ hasBackups: false, hasCredentials: false }),
    "after one probe": { ...withBackups, clusterState: { ...withBackups.clusterState, earlier: null } },
  };
  for (const [title, request] of Object.entries(cases)) {
    it(`fits 80 by 24 and names every unavailable stream, ${title}`, () => {
      for (const width of [80, Number.POSITIVE_INFINITY]) {
        const text = render(request, { width });
        assertFitsScreen(text);
        assert.match(text, /^FAIL +4 streams .*\n +APP: ORDERS_15, ORDERS_21; BILLING: ORDERS_15, ORDERS_21$/m);
        assert.match(text, /^WARN +16 streams degraded/m);
      }
    });
  }

  it("lists every stream with --all", () => {
    const text = render(withBackups, { all: true, width: Number.POSITIVE_INFINITY });
    assert.equal(text.match(/^\S+ +(APP|BILLING) +ORDERS_\d+ /gm)?.length, streams.length);
  });
});

describe("the status after one probe", () => {
  const many = (count: number, make: (name: string, index: number) => ObservedStream): ObservedStream[] =>
    Array.from({ length: count }, (_, index) => make(`ORDERS_${index + 100}`, index));
  const degraded = (name: string, stalled = 0): ObservedStream =>
    replicated(name, ["+n1", "+n2", "-n3"], "n1", {
      consumers: Array.from({ length: stalled }, (_, index) => ({ ...consumer, name: `mail${index}`, leader: null })),
    });

  function render(
    streams: ObservedStream[],
    { all = false, n3 = "!n3", later = (probe: Probe) => probe } = {},
  ): string {
    const { clusterState } = sketchRequest({ servers: ["n1", "n2", n3], streams, earlier: () => null, later });
    const view = { all, color: false, width: 80 };
    return terminalText(renderClusterStatus(clusterStatus(clusterState), clusterState, view), 80);
  }

  it("fits 80 by 24 with any number of streams, healthy or degraded", () => {
    for (let count = 1; count <= 30; count++) {
      assertFitsScreen(
        render(
          many(count, (name) => whole(name)),
          { n3: "n3" },
        ),
      );
      assertFitsScreen(render(many(count, (name) => degraded(name))));
    }
  });

  it("names stalled consumers in one group, and points to --all for the streams that do not fit", () => {
    const streams = [
      ...many(40, (name, index) => degraded(name, (index % 12) + 1)),
      ...many(60, (name) => unanswered(`R1_${name}`)),
    ];
    const text = render(streams);
    assertFitsScreen(text);
    const flat = text.replace(/\s+/g, " ");
    assert.match(flat, /40 streams degraded: .*; 244 consumers without a leader APP: ORDERS_100 \(mail0\), /);
    assert.match(flat, /60 streams unavailable: .* R1_ORDERS_100, .* and \d+ more \(--all\)/);
    const full = render(streams, { all: true });
    assert.match(full, /R1_ORDERS_159/);
    assert.match(full, /^Consumers of ORDERS_111 without a leader: mail0,[^:]* and mail11$/m);
  });

  it("counts the problems that do not fit, if each stream has another one", () => {
    const text = render(many(12, (name) => replicated(name, ["+n1", "+n2", `~${name}`], "n1", { wanted: 5 })));
    assertFitsScreen(text);
    assert.match(text, /^WARN +9 more streams with problems \(list with --all\)$/m);
  });

  it("tells to keep the disks, if it cannot see which servers are offline", () => {
    const unseen = { unseen: "no-system-credential" } as const;
    const later = (probe: Probe): Probe => ({ ...probe, servers: [], sight: { ...probe.sight, system: unseen } });
    const text = render([unanswered("AUDIT", { answer: { kind: "offline", detail: "" } })], { later });
    assert.match(text, /^Keep the disks of the offline servers /m);
  });
});
