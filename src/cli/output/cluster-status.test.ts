import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { sketchClusterState, sketchProbe } from "../../../test/support/sketch-cluster.ts";
import {
  backup,
  remembered,
  replicated,
  sketchRequest,
  three,
  unanswered,
} from "../../../test/support/sketch-situation.ts";
import { advise } from "../../cluster/advice/advise.ts";
import { clusterStatus } from "../../cluster/diagnose/cluster-status.ts";
import type { PlanRequest } from "../../cluster/plan/plan-request.ts";
import { nowhere } from "../../hints/suggested-commands.ts";
import { renderClusterStatus, type StatusView } from "./cluster-status.ts";
import { terminalText } from "./print-text.ts";
import { noteWhereabouts } from "./suggest.ts";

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
        const lines = text.trimEnd().split("\n");
        const rows = lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(line.length / 80)), 0);
        // One row is left for the notice about the second probe.
        assert.ok(rows <= 23, text);
        // Only commands may be wider, because a line break would keep them from being pasted.
        assert.deepEqual(
          lines.filter((line) => line.length > 80 && !/^ +relight /.test(line)),
          [],
        );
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
