import assert from "node:assert/strict";
import { type ChildProcess, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { freePorts } from "../../src/drill/servers/free-ports.ts";

/** The `skip` option of a test that needs the program. */
export const skipWithout = (program: "prometheus" | "promtool"): string | false =>
  spawnSync(program, ["--version"]).status !== 0 && `${program} is not installed: apt install prometheus`;

export interface ScrapeTarget {
  /** On loopback. */
  readonly port: number;
  readonly labels: Readonly<Record<string, string>>;
}

export interface Series {
  readonly metric: Readonly<Record<string, string>>;
  /** Only of an instant query. */
  readonly value?: readonly [time: number, value: string];
}

/** A Prometheus server on loopback that scrapes every second. */
export class Prometheus implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #address: string;

  private constructor(child: ChildProcess, address: string) {
    this.#child = child;
    this.#ended = once(child, "exit");
    this.#address = address;
  }

  /** Does not wait until the server listens. */
  static async start(directory: string, targets: readonly ScrapeTarget[]): Promise<Prometheus> {
    const [port] = await freePorts(1);
    const address = `127.0.0.1:${port}`;
    const file = join(directory, "prometheus.yaml");
    const static_configs = targets.map(({ port, labels }) => ({ targets: [`127.0.0.1:${port}`], labels }));
    const scrape_configs = [{ job_name: "relight", scrape_interval: "1s", static_configs }];
    await writeFile(file, JSON.stringify({ scrape_configs }));
    const flags = [`--config.file=${file}`, `--storage.tsdb.path=${join(directory, "prometheus")}`];
    const child = spawn("prometheus", [...flags, `--web.listen-address=${address}`, "--log.level=error"], {
      stdio: ["ignore", "ignore", "inherit"],
    });
    return new Prometheus(child, address);
  }

  /** Evaluates an expression now, or for each second from `since` (Unix time in seconds) until now. */
  async query(query: string, since?: number): Promise<readonly Series[]> {
    const range = since === undefined ? undefined : { start: `${since}`, end: `${Date.now() / 1_000}`, step: "1" };
    const response = await fetch(`http://${this.#address}/api/v1/${range ? "query_range" : "query"}`, {
      method: "POST",
      body: new URLSearchParams({ query, ...range }),
    });
    const text = await response.text();
    assert.ok(response.ok, `${query}: ${text}`);
    return (JSON.parse(text) as { data: { result: Series[] } }).data.result;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#ended;
  }
}
