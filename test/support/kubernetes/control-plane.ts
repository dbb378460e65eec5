import { generateKeyPairSync, randomBytes } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { eventually } from "../eventually.ts";
import { OwnProcess } from "./own-process.ts";

const controllers = "statefulset,deployment,replicaset,job,cronjob,garbagecollector,serviceaccount,pvc-protection";

export class ApiError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** etcd, the API server and the controllers on loopback. Nothing in it reads the user's kubeconfig. */
export class ControlPlane implements AsyncDisposable {
  readonly #directory: string;
  readonly #token = randomBytes(16).toString("hex");
  readonly #processes: OwnProcess[] = [];
  #url = "";

  private constructor(directory: string) {
    this.#directory = directory;
  }

  static async start(directory: string): Promise<ControlPlane> {
    const plane = new ControlPlane(directory);
    try {
      await plane.#start();
      return plane;
    } catch (error) {
      await plane[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #start(): Promise<void> {
    const [client, peer, port] = await freePorts(3);
    const clients = `http://127.0.0.1:${client}`;
    const peers = `http://127.0.0.1:${peer}`;
    this.#url = `https://127.0.0.1:${port}`;
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
    writeFileSync(this.#path("accounts.key"), privateKey.export({ type: "pkcs1", format: "pem" }));
    writeFileSync(this.#path("tokens.csv"), `${this.#token},test,test,system:masters\n`);
    this.#run("etcd", {
      "data-dir": "etcd",
      "listen-client-urls": clients,
      "advertise-client-urls": clients,
      "listen-peer-urls": peers,
      "initial-advertise-peer-urls": peers,
      "initial-cluster": `default=${peers}`,
      "unsafe-no-fsync": true,
    });
    this.#run("kube-apiserver", {
      "etcd-servers": clients,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "secure-port": port,
      "cert-dir": ".",
      "token-auth-file": "tokens.csv",
      "authorization-mode": "RBAC",
      "service-account-key-file": "accounts.key",
      "service-account-signing-key-file": "accounts.key",
      "service-account-issuer": this.#url,
      "service-cluster-ip-range": "10.0.0.0/24",
      "endpoint-reconciler-type": "none",
    });
    await this.#until(() => this.#send("GET", "/readyz"));
    this.#run("kube-controller-manager", {
      kubeconfig: this.kubeconfig("default"),
      controllers,
      "secure-port": 0,
      "leader-elect": false,
    });
    await this.#until(() => this.call("GET", "/api/v1/namespaces/default/serviceaccounts/default"));
  }

  #run(program: string, flags: Readonly<Record<string, unknown>>): void {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const env = { PATH: process.env.PATH, HOME: this.#directory };
    this.#processes.push(new OwnProcess([program, ...args], env, this.#directory));
  }

  async #until(attempt: () => Promise<unknown>): Promise<void> {
    const dead = (): OwnProcess | undefined => this.#processes.find(({ isRunning }) => !isRunning);
    await eventually(async () => dead() ?? (await attempt()), 250);
    if (dead()) throw new Error(`a part of Kubernetes has ended:\n${dead()?.output.slice(-2_000)}`);
  }

  #path(name: string): string {
    return join(this.#directory, name);
  }

  /** The certificate that the API server has made for itself. */
  get tls(): { readonly cert: Buffer; readonly key: Buffer } {
    return { cert: readFileSync(this.#path("apiserver.crt")), key: readFileSync(this.#path("apiserver.key")) };
  }

  /** Writes a kubeconfig for this namespace, and returns its path. */
  kubeconfig(namespace: string): string {
    const path = this.#path(`${namespace}.kubeconfig`);
    const config = {
      apiVersion: "v1",
      kind: "Config",
      "current-context": "test",
      clusters: [
        { name: "test", cluster: { server: this.#url, "certificate-authority": this.#path("apiserver.crt") } },
      ],
      users: [{ name: "test", user: { token: this.#token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test", namespace } }],
    };
    writeFileSync(path, JSON.stringify(config), { mode: 0o600 });
    return path;
  }

  /** A PATCH is a JSON merge patch. Throws ApiError. */
  async call<Answer>(method: string, path: string, body?: object): Promise<Answer> {
    return JSON.parse(await this.#send(method, path, body)) as Answer;
  }

  async #send(method: string, path: string, body?: object): Promise<string> {
    const sent = body ? JSON.stringify(body) : "";
    const headers = {
      authorization: `Bearer ${this.#token}`,
      "content-type": method === "PATCH" ? "application/merge-patch+json" : "application/json",
      "content-length": Buffer.byteLength(sent),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(this.#url + path, { method, headers, ca: this.tls.cert }, resolve)
        .on("error", reject)
        .end(sent);
    });
    const answer = await text(response);
    const status = response.statusCode ?? 0;
    if (status >= 300) throw new ApiError(status, `${method} ${path}: ${answer}`);
    return answer;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#processes.map((one) => one[Symbol.asyncDispose]()));
  }
}
