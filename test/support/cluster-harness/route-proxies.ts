import type { RouteWiring } from "../../../src/drill/servers/local-cluster.ts";
import { TcpProxy } from "../tcp-proxy.ts";

interface Route {
  readonly from: string;
  readonly to: string;
  readonly proxy: TcpProxy;
}

/**
 * Sends the routes of a cluster through proxies, one for each direction between two nodes, so that tests can cut them.
 * Clients and monitoring bypass them. Used as the option `wiring` of a local cluster.
 */
export class RouteProxies implements RouteWiring, AsyncDisposable {
  #routes: Route[] = [];
  #isCut: (one: string, other: string) => boolean = () => false;

  async connect(from: string, others: ReadonlyMap<string, number>): Promise<readonly number[]> {
    // A restarted node has other ports.
    const old = this.#routes.filter((route) => route.from === from);
    this.#routes = this.#routes.filter((route) => route.from !== from);
    await Promise.all(old.map(({ proxy }) => proxy.stop()));
    const routes = await Promise.all(
      [...others].map(async ([to, targetPort]) => ({ from, to, proxy: await TcpProxy.start({ targetPort }) })),
    );
    this.#routes.push(...routes);
    this.#apply();
    return routes.map(({ proxy }) => proxy.port);
  }

  /** Separates these nodes from all others until `heal`. They still reach each other. */
  part(...names: readonly string[]): void {
    this.#isCut = (one, other) => names.includes(one) !== names.includes(other);
    this.#apply();
  }

  /** Cuts the connections between these nodes until `heal`. The other nodes still reach all of them. */
  sever(...names: readonly string[]): void {
    this.#isCut = (one, other) => names.includes(one) && names.includes(other);
    this.#apply();
  }

  heal(): void {
    this.part();
  }

  /** The number of open connections between two nodes, in both directions. */
  open(one: string, other: string): number {
    const between = this.#routes.filter(({ from, to }) => [from, to].includes(one) && [from, to].includes(other));
    return between.reduce((sum, { proxy }) => sum + proxy.open, 0);
  }

  #apply(): void {
    for (const { from, to, proxy } of this.#routes) {
      const cut = this.#isCut(from, to);
      proxy.refuse(cut);
      if (cut) proxy.cut();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#routes.map(({ proxy }) => proxy.stop()));
  }
}
