import { type ChildProcess, spawn } from "node:child_process";
import { mkdir, open, readFile, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { type ScratchDirectory, scratchDirectory } from "../../system/files/scratch-directory.ts";
import { until } from "../../system/until.ts";
import { findServer } from "./find-server.ts";
import { serverVersionOf } from "./run-program.ts";
import { readPortsFile, type ServerConfig, type ServerPorts, serverConfigText } from "./server-config.ts";
import { guardServer } from "./server-guard.ts";

export interface LocalServerOptions extends ServerConfig {
  /** The path of a nats-server. Default: the one that {@link findServer} finds for `version`. */
  readonly binary?: string | undefined;
  readonly version?: string | undefined;
  /** Default: a temporary directory, which `stop` removes. */
  readonly storeDirectory?: string | undefined;
  /** Further command-line arguments, which override the configuration. */
  readonly args?: readonly string[] | undefined;
  /** How long the server may take to start. Default: two minutes. */
  readonly startTimeoutMs?: number | undefined;
  readonly onStep?: ((text: string) => void) | undefined;
}

/** A nats-server on loopback. Its store survives restarts of the server; the server ends with this process. */
export class LocalServer implements AsyncDisposable {
  readonly version: string;
  readonly binary: string;
  /** The temporary directory for the log, the configuration and by default the store. `stop` removes it. */
  readonly directory: string;
  readonly storeDirectory: string;
  readonly #options: LocalServerOptions;
  readonly #scratch: ScratchDirectory;
  #child: ChildProcess | undefined;
  #ports: ServerPorts;
  /** The size of the log when the server was last started. */
  #logged = 0;

  private constructor(options: LocalServerOptions, binary: string, version: string, scratch: ScratchDirectory) {
    const directory = scratch.path;
    this.#scratch = scratch;
    this.#options = options;
    this.binary = binary;
    this.version = version;
    this.directory = directory;
    this.storeDirectory = options.storeDirectory ?? join(directory, "store");
    this.#ports = { client: options.port ?? 0, webSocket: 0, monitor: 0 };
  }

  /** Throws SERVER_NOT_FOUND, SERVER_START_FAILED with the last lines of the server's log. */
  static async start(options: LocalServerOptions = {}): Promise<LocalServer> {
    const { binary, version, onStep } = options;
    const found = binary ? await checkBinary(binary) : await findServer({ version, onStep });
    const server = new LocalServer(options, found.path, found.version, await scratchDirectory());
    try {
      await server.launch();
    } catch (error) {
      await server.stop();
      throw error;
    }
    return server;
  }

  /** Empty when the server has chosen its name itself. */
  get name(): string {
    return this.#options.name ?? "";
  }

  get port(): number {
    return this.#ports.client;
  }

  get url(): string {
    return `nats://127.0.0.1:${this.port}`;
  }

  /** The URL for WebSocket clients; empty without the option `webSocket`. */
  get webSocketUrl(): string {
    return this.#ports.webSocket === 0 ? "" : `ws://127.0.0.1:${this.#ports.webSocket}`;
  }

  /** The URL for monitoring; empty without the option `monitor`. It contains the `secret`, so never print it. */
  get monitorUrl(): string {
    const { secret } = this.#options;
    return this.#ports.monitor === 0 ? "" : `http://127.0.0.1:${this.#ports.monitor}${secret ? `/${secret}` : ""}`;
  }

  /** 0 while the server is down. */
  get pid(): number {
    return this.running ? (this.#child?.pid ?? 0) : 0;
  }

  get running(): boolean {
    const child = this.#child;
    return child?.pid !== undefined && child.exitCode === null && child.signalCode === null;
  }

  get logPath(): string {
    return join(this.directory, "server.log");
  }

  /**
   * Starts the server again after `kill` or `terminate`, with the same store and ports. Resolves when it accepts
   * connections and JetStream has recovered. Throws SERVER_START_FAILED.
   */
  async launch(): Promise<void> {
    const { startTimeoutMs = 120_000 } = this.#options;
    // An outgoing connection of another process can use this port for a moment.
    const isPortTaken = (failure = ""): boolean => /address already in use/.test(failure) && this.port !== 0;
    // Each try gets the whole time, or the last one would end before the server could name the taken port.
    const launch = (): Promise<string | undefined> => this.#tryLaunch(startTimeoutMs);
    const failure = await until({}, { withinMs: startTimeoutMs, everyMs: 200 }, launch, (one) => !isPortTaken(one));
    if (failure === undefined) return;
    throw new RelightError("SERVER_START_FAILED", `nats-server ${this.version} did not become ready: ${failure}`, {
      context: { binary: this.binary, log: this.logPath },
      hint: "Check the server log in the error message for the cause.",
    });
  }

  /** Resolves with the reason of a failure, or with undefined. */
  async #tryLaunch(withinMs: number): Promise<string | undefined> {
    const portsDirectory = join(this.directory, "ports");
    const config = join(this.directory, "server.conf");
    await rm(portsDirectory, { recursive: true, force: true });
    await mkdir(portsDirectory, { recursive: true });
    await mkdir(this.storeDirectory, { recursive: true, mode: 0o700 });
    const routePem = await this.#writeRouteCertificate();
    await writeFile(config, serverConfigText(this.#options, this.#ports, this.storeDirectory, routePem), {
      mode: 0o600,
    });
    const log = await open(this.logPath, "a", 0o600);
    this.#logged = (await log.stat()).size;
    const args = ["-c", config, "--ports_file_dir", portsDirectory, ...(this.#options.args ?? [])];
    const child = spawn(this.binary, args, { stdio: ["ignore", log.fd, log.fd] });
    await log.close();
    this.#child = child;
    let spawnError = "";
    child.once("error", (error) => {
      spawnError = error.message;
    });
    if (child.pid !== undefined) child.once("exit", guardServer(child, this.directory));
    const isOver = (found: unknown): boolean => Boolean(found) || !this.running;
    const ports = await until({}, { withinMs, everyMs: 10 }, () => readPortsFile(portsDirectory), isOver);
    if (ports && this.running) {
      this.#ports = ports;
      return undefined;
    }
    const timeout = this.running ? "timed out. " : "";
    await this.kill();
    return `${timeout}${spawnError}${await this.lastWords()}`;
  }

  async #writeRouteCertificate(): Promise<string | undefined> {
    const certificate = this.#options.cluster?.certificate;
    if (!certificate) return undefined;
    const path = join(this.directory, "route.pem");
    await writeFile(path, certificate.cert + certificate.key, { mode: 0o600 });
    return path;
  }

  /** The few lines of the log that tell why the server has ended since its last start. */
  async lastWords(): Promise<string> {
    return shortenLog((await readFile(this.logPath)).subarray(this.#logged).toString("utf8").trim());
  }

  /** Resolves when the process has ended, or at once when none runs. */
  ended(): Promise<void> {
    const child = this.#child;
    if (child === undefined || !this.running) return Promise.resolve();
    return new Promise((resolve) => child.once("exit", () => resolve()));
  }

  /** Ends the server gracefully and removes its temporary directory. */
  async stop(): Promise<void> {
    await this.terminate("SIGTERM");
    await this.#scratch[Symbol.asyncDispose]();
  }

  /** Kills the server like a crash. The store stays, for `launch`. */
  kill(): Promise<void> {
    return this.terminate("SIGKILL");
  }

  /** Ends the server gracefully and starts it again with the same store and ports. */
  async restart(): Promise<void> {
    await this.terminate("SIGTERM");
    await this.launch();
  }

  /** Ends the server, after half a minute by force. The store stays, for `launch`. */
  async terminate(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const child = this.#child;
    if (child === undefined || !this.running) return;
    const ended = this.ended();
    child.kill(signal);
    // A paused process does not receive SIGTERM. Windows has no such signal.
    if (process.platform !== "win32") child.kill("SIGCONT");
    const stopTimer = systemClock.after(longestEndMs, () => child.kill("SIGKILL"));
    await ended;
    stopTimer();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** Long enough for a server that has much to write, on a busy machine. */
export const longestEndMs = 30_000;

/** Keeps the start of a crash's report. Other errors stand at the beginning of the log or at its end. */
function shortenLog(log: string): string {
  const lines = log.split("\n");
  const crash = lines.findIndex((line) => /^(panic|fatal error): /.test(line));
  if (crash >= 0) return lines.slice(crash, crash + 12).join("\n");
  return (lines.length <= 12 ? lines : [...lines.slice(0, 2), "...", ...lines.slice(-8)]).join("\n");
}

async function checkBinary(binary: string): Promise<{ readonly path: string; readonly version: string }> {
  try {
    return { path: binary, version: await serverVersionOf(binary) };
  } catch (error) {
    const { message } = error as Error;
    throw new RelightError("SERVER_START_FAILED", `failed to run ${binary}: ${message}`, {
      cause: error,
      hint: "Check that the file is a nats-server executable for this platform.",
    });
  }
}
