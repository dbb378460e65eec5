import assert from "node:assert/strict";
import type { NatsConnection } from "@nats-io/nats-core";
import type { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";

/** A 2.10 leader ignores the preferred successor, so the right one can take several elections. */
const maxElections = 4;

/** The meta group of a cluster, through the system account. */
export class MetaGroup implements AsyncDisposable {
  readonly #cluster: LocalCluster;
  readonly #nc: NatsConnection;

  constructor(cluster: LocalCluster, nc: NatsConnection) {
    this.#cluster = cluster;
    this.#nc = nc;
  }

  /** Asks the leader to step down until the selected server leads. Returns the name and version of the last leader. */
  async elect(pick: number): Promise<string> {
    const { servers, name: cluster } = this.#cluster;
    const preferred = servers[pick % servers.length]?.name;
    let leader = await this.#awaitLeader();
    for (let count = 0; leader !== preferred && count < maxElections; count++) {
      const body = { placement: { cluster, preferred } };
      await jsRequest(this.#nc, "META.LEADER.STEPDOWN", body, { timeout: 2_000 }).catch(() => {});
      leader = await this.#awaitLeader();
    }
    return `${leader} (${this.#cluster.node(leader).version})`;
  }

  /** Waits until the running servers agree. */
  #awaitLeader(): Promise<string> {
    type Report = { readonly meta_cluster?: { readonly leader?: string } };
    return eventually(async () => {
      const running = this.#cluster.servers.filter((server) => server.running);
      const reports = running.map(
        async ({ monitorUrl }) => (await (await fetch(`${monitorUrl}/jsz`)).json()) as Report,
      );
      const [leader, ...others] = (await Promise.all(reports)).map((report) => report.meta_cluster?.leader);
      assert.ok(leader && others.every((other) => other === leader), "the meta group has no leader");
      return leader;
    }, 20);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#nc.close();
  }
}
