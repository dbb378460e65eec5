import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:https";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import type { ControlPlane } from "./control-plane.ts";
import { type Pod, pathOf } from "./pod.ts";
import { ignoreIfGone, RunningPod } from "./running-pod.ts";

const node = "loopback";

/** Stands in for the scheduler and for one node. It answers `kubectl logs`, but not `kubectl exec`. */
export class Kubelet implements AsyncDisposable {
  /** All that it has ever run, oldest first. */
  readonly pods: RunningPod[] = [];
  readonly #plane: ControlPlane;
  readonly #root: string;
  readonly #server: Server;
  /** Pods listen on the same port, each at an address of its own. Other runs have other addresses. */
  readonly #network = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  #isStopped = false;
  #watching = Promise.resolve();

  private constructor(plane: ControlPlane, root: string) {
    this.#plane = plane;
    this.#root = root;
    this.#server = createServer(plane.tls, ({ url = "" }, response) => {
      const [, , namespace, name] = url.split("/");
      const found = this.pods.findLast(({ pod }) => pod.metadata.namespace === namespace && pod.metadata.name === name);
      response.writeHead(found && url.startsWith("/containerLogs/") ? 200 : 404).end(found?.log);
    });
  }

  static async start(plane: ControlPlane, root: string): Promise<Kubelet> {
    const kubelet = new Kubelet(plane, root);
    await once(kubelet.#server.listen(0, "127.0.0.1"), "listening");
    const { port } = kubelet.#server.address() as AddressInfo;
    await plane.call("POST", "/api/v1/nodes", {
      metadata: { name: node },
      status: {
        addresses: [{ type: "InternalIP", address: "127.0.0.1" }],
        daemonEndpoints: { kubeletEndpoint: { Port: port } },
      },
    });
    kubelet.#watching = kubelet.#watch();
    return kubelet;
  }

  async #watch(): Promise<void> {
    for (; !this.#isStopped; await sleep(300)) {
      const { items } = await this.#plane.call<{ readonly items: readonly Pod[] }>("GET", "/api/v1/pods");
      for (const pod of items) await this.#see(pod).catch(ignoreIfGone);
      const listed = new Set(items.map(({ metadata }) => metadata.uid));
      for (const one of this.pods) if (!listed.has(one.pod.metadata.uid)) one.stop("SIGKILL");
    }
  }

  async #see(pod: Pod): Promise<void> {
    const { name, uid, deletionTimestamp } = pod.metadata;
    if (!pod.spec.nodeName) {
      await this.#plane.call("POST", `${pathOf(pod)}/binding`, { metadata: { name, uid }, target: { name: node } });
    }
    let running = this.pods.find((one) => one.pod.metadata.uid === uid);
    if (!running) {
      running = new RunningPod(this.#plane, pod, this.#root, `${this.#network}.${this.pods.length + 1}`);
      this.pods.push(running);
    }
    if (!deletionTimestamp) return;
    running.stop("SIGTERM");
    if (running.isRunning) return;
    await running.ended;
    await this.#plane.call("DELETE", pathOf(pod), { gracePeriodSeconds: 0, preconditions: { uid } });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    this.#server.closeAllConnections();
    this.#server.close();
    await Promise.allSettled([this.#watching]);
    for (const one of this.pods) one.stop("SIGKILL");
    await Promise.all([this.#watching, ...this.pods.map(({ ended }) => ended)]);
  }
}
