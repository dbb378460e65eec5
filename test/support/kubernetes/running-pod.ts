import { setTimeout as sleep } from "node:timers/promises";
import { relightCommand, relightInShell } from "../relight-process.ts";
import { ApiError, type ControlPlane } from "./control-plane.ts";
import { OwnProcess } from "./own-process.ts";
import { type Pod, type Probe, pathOf } from "./pod.ts";
import { type PodSetting, preparePod } from "./pod-setting.ts";

const now = (): string => new Date().toISOString().replace(/\.\d+/, "");

/** Runs the container of a pod until it is done or deleted, and keeps the pod's status up to date. */
export class RunningPod {
  readonly pod: Pod;
  readonly address: string;
  /** Of each run of the container. */
  readonly exitCodes: number[] = [];
  /** Why the container cannot start yet. */
  waitsFor = "";
  isReady = false;
  readonly ended: Promise<void>;
  readonly #plane: ControlPlane;
  readonly #runs: OwnProcess[] = [];
  #setting: PodSetting | undefined;
  #isStopped = false;

  constructor(plane: ControlPlane, pod: Pod, root: string, address: string) {
    this.#plane = plane;
    this.pod = pod;
    this.address = address;
    this.ended = this.#run(root);
  }

  get log(): string {
    return this.#runs.map(({ output }) => output).join("");
  }

  get isRunning(): boolean {
    return this.#runs.at(-1)?.isRunning ?? false;
  }

  /** As `kubectl exec ... -- sh -c`. */
  exec(command: string): OwnProcess {
    if (!this.#setting) throw new Error(`the pod has not started: ${this.waitsFor}`);
    const { env, directory } = this.#setting;
    return new OwnProcess(["sh", "-c", `relight() { ${relightInShell()} "$@"; }\n${command}`], env, directory);
  }

  /** Ends the container for good. After SIGTERM it has the pod's grace period. */
  stop(signal: "SIGTERM" | "SIGKILL"): void {
    if (this.#isStopped && signal === "SIGTERM") return;
    this.#isStopped = true;
    this.#runs.at(-1)?.signal(signal);
    const graceMs = this.pod.spec.terminationGracePeriodSeconds * 1_000;
    if (signal === "SIGTERM") setTimeout(() => this.stop("SIGKILL"), graceMs).unref();
  }

  async #run(root: string): Promise<void> {
    while (!this.#isStopped && !this.#setting) {
      this.#setting = await preparePod(this.#plane, this.pod, root, this.address).catch((error: Error) => {
        this.waitsFor = error.message;
        return sleep(500, undefined);
      });
    }
    let startedAt = now();
    while (!this.#isStopped && this.#setting) {
      const { args, env, directory } = this.#setting;
      const run = new OwnProcess([...relightCommand(), ...args], env, directory);
      this.#runs.push(run);
      startedAt = now();
      await this.#watch(run, startedAt);
      this.exitCodes.push(await run.ended);
      this.isReady = false;
      if (this.#isStopped || this.pod.spec.restartPolicy === "Never") break;
      await this.#report("Running", { waiting: { reason: "CrashLoopBackOff" } });
      await sleep(3_000);
    }
    const exitCode = this.exitCodes.at(-1) ?? 137;
    await this.#report(exitCode === 0 ? "Succeeded" : "Failed", {
      terminated: { exitCode, reason: exitCode === 0 ? "Completed" : "Error", startedAt, finishedAt: now() },
    });
  }

  /** Probes the container while it runs. Readiness is probed more often than the pod asks, to save time. */
  async #watch(run: OwnProcess, startedAt: string): Promise<void> {
    const [{ readinessProbe, livenessProbe }] = this.pod.spec.containers;
    let reported = undefined as boolean | undefined;
    let aliveAt = performance.now();
    while (run.isRunning) {
      this.isReady = await this.#passes(readinessProbe);
      if (this.isReady !== reported) await this.#report("Running", { running: { startedAt } });
      reported = this.isReady;
      if (await this.#passes(livenessProbe)) aliveAt = performance.now();
      const limitMs = livenessProbe ? livenessProbe.periodSeconds * livenessProbe.failureThreshold * 1_000 : Infinity;
      if (performance.now() - aliveAt > limitMs) run.signal("SIGKILL");
      await Promise.race([run.ended, sleep(this.isReady ? 5_000 : 500, undefined, { ref: false })]);
    }
  }

  async #passes(probe: Probe | undefined): Promise<boolean> {
    if (!probe) return true;
    const { path, port } = probe.httpGet;
    const number = this.pod.spec.containers[0].ports?.find(({ name }) => name === port)?.containerPort ?? port;
    const signal = AbortSignal.timeout(probe.timeoutSeconds * 1_000);
    const response = await fetch(`http://${this.address}:${number}${path}`, { signal }).catch(() => undefined);
    await response?.body?.cancel();
    return response?.ok ?? false;
  }

  async #report(phase: string, state: object): Promise<void> {
    const [{ name, image }] = this.pod.spec.containers;
    const status = {
      phase,
      podIP: this.address,
      conditions: [{ type: "Ready", status: this.isReady ? "True" : "False", lastTransitionTime: now() }],
      containerStatuses: [
        { name, image, imageID: image, state, ready: this.isReady, restartCount: Math.max(0, this.#runs.length - 1) },
      ],
    };
    // The uid keeps the status away from a new pod of the same name.
    const patch = { metadata: { uid: this.pod.metadata.uid }, status };
    await this.#plane.call("PATCH", `${pathOf(this.pod)}/status`, patch).catch(ignoreIfGone);
  }
}

/** A pod can be deleted, or be replaced by one of its name, at any moment. */
export function ignoreIfGone(error: unknown): void {
  const isGone =
    error instanceof ApiError && ([404, 409].includes(error.status) || /metadata\.uid/.test(error.message));
  if (!isGone) throw error;
}
