import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { stringify } from "yaml";
import { eventually } from "../eventually.ts";
import { isLong } from "../tested-versions.ts";
import { ControlPlane } from "./control-plane.ts";
import { pathWithKubernetes } from "./find-programs.ts";
import { Kubelet } from "./kubelet.ts";
import { OwnProcess } from "./own-process.ts";
import { claimDirectory } from "./pod-setting.ts";
import type { RunningPod } from "./running-pod.ts";

/** Each pod gets a loopback address of its own, which needs Linux. */
export const needsKubernetes = {
  skip: isLong ? process.platform !== "linux" && "needs Linux" : "npm run test:full runs it",
};
if (!needsKubernetes.skip) process.env.PATH = pathWithKubernetes();

const project = fileURLToPath(new URL("../../..", import.meta.url));

export interface JobStatus {
  readonly conditions?: readonly { readonly type: string; readonly reason: string; readonly message: string }[];
  readonly completedIndexes?: string;
  readonly failedIndexes?: string;
  readonly failed?: number;
}

/** A control plane and one node. */
export class Kubernetes implements AsyncDisposable {
  readonly directory: string;
  readonly plane: ControlPlane;
  readonly kubelet: Kubelet;

  private constructor(directory: string, plane: ControlPlane, kubelet: Kubelet) {
    this.directory = directory;
    this.plane = plane;
    this.kubelet = kubelet;
  }

  static async start(): Promise<Kubernetes> {
    const directory = mkdtempSync(join(tmpdir(), "relight-kubernetes-"));
    process.once("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
    const plane = await ControlPlane.start(directory);
    return new Kubernetes(directory, plane, await Kubelet.start(plane, directory));
  }

  /** Makes a namespace that admits only pods of the Pod Security Standard "restricted". */
  async namespace(name: string): Promise<Namespace> {
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    await this.plane.call("POST", "/api/v1/namespaces", { metadata: { name, labels } });
    return new Namespace(this, name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _plane = this.plane;
    await this.kubelet[Symbol.asyncDispose]();
  }
}

/** The terminal of somebody who works in one namespace, in a directory that has `deploy/`. */
export class Namespace {
  readonly directory: string;
  readonly #kubernetes: Kubernetes;
  readonly #name: string;
  readonly #env: NodeJS.ProcessEnv;

  constructor(kubernetes: Kubernetes, name: string) {
    this.#kubernetes = kubernetes;
    this.#name = name;
    this.directory = join(kubernetes.directory, "homes", name);
    mkdirSync(this.directory, { recursive: true });
    symlinkSync(join(project, "deploy"), join(this.directory, "deploy"));
    const KUBECONFIG = kubernetes.plane.kubeconfig(name);
    this.#env = { PATH: process.env.PATH, HOME: this.directory, KUBECONFIG, PROJECT: project };
  }

  start(script: string): OwnProcess {
    return new OwnProcess(["sh", "-ec", script], this.#env, this.directory);
  }

  /** Runs lines of a shell, which have to succeed. Returns their stdout. */
  async run(script: string): Promise<string> {
    const shell = this.start(script);
    const code = await shell.ended;
    if (code !== 0) assert.fail(`${script}\nended with ${code}:\n${shell.output}\n${this.logs}`);
    return shell.stdout;
  }

  /** Objects are written as YAML. */
  write(file: string, content: string | object): void {
    writeFileSync(join(this.directory, file), typeof content === "string" ? content : stringify(content));
  }

  /** Makes a PersistentVolumeClaim, and returns the directory that stands for its volume. */
  async claim(name: string, mode: "ReadWriteOnce" | "ReadWriteMany"): Promise<string> {
    await this.#kubernetes.plane.call("POST", `/api/v1/namespaces/${this.#name}/persistentvolumeclaims`, {
      metadata: { name },
      spec: { accessModes: [mode], resources: { requests: { storage: "1Gi" } } },
    });
    return claimDirectory(this.#kubernetes.directory, this.#name, name);
  }

  /** All pods that have run whose name begins so, oldest first. */
  pods(prefix = ""): readonly RunningPod[] {
    return this.#kubernetes.kubelet.pods.filter(
      ({ pod: { metadata } }) => metadata.namespace === this.#name && metadata.name.startsWith(prefix),
    );
  }

  get logs(): string {
    return this.pods()
      .map(({ pod, waitsFor, log, exitCodes }) => `--- ${pod.metadata.name} [${exitCodes}] ${waitsFor}\n${log}`)
      .join("\n");
  }

  /** Waits until a running pod whose name begins so is ready, and has logged this. */
  pod(prefix: string, logged = /(?:)/): Promise<RunningPod> {
    return eventually(() => {
      const found = this.pods(prefix).find(({ isRunning, isReady, log }) => isRunning && isReady && logged.test(log));
      return found ?? assert.fail(`no pod ${prefix} has logged ${logged}\n${this.logs}`);
    }, 200);
  }

  /** Waits for the end of a Job. `ended` is "Complete", or the reason of its failure. */
  job(name: string): Promise<JobStatus & { readonly ended: string }> {
    return eventually(async () => {
      const path = `/apis/batch/v1/namespaces/${this.#name}/jobs/${name}`;
      const { status } = await this.#kubernetes.plane.call<{ readonly status: JobStatus }>("GET", path);
      const end = status.conditions?.find(({ type }) => type === "Complete" || type === "Failed");
      assert.ok(end, `the job ${name} has not ended\n${this.logs}`);
      return { ...status, ended: end.type === "Complete" ? end.type : end.reason };
    }, 500);
  }
}
