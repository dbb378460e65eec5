import { execFileSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { findServer } from "../../../src/drill/servers/find-server.ts";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";

const run = (command: string): void => {
  const [program = "", ...args] = command.split(" ");
  execFileSync(program, args, { stdio: ["ignore", "ignore", "pipe"] });
};

/** A network namespace behind a veth pair, which clients cannot tell from another host. Needs root and iproute2. */
export class SeparateHost implements Disposable {
  readonly address: string;
  readonly #name: string;

  constructor() {
    // RFC 2544 reserves 198.18.0.0/15 for benchmarks. The subnet is random, in case a killed run has left its link.
    const subnet = randomInt(256);
    const name = `relight${process.pid}-${subnet}`.slice(-14);
    this.#name = name;
    this.address = `198.18.${subnet}.2`;
    try {
      run(`ip netns add ${name}`);
    } catch (cause) {
      throw new Error("a separate host needs root and iproute2. Without them, pass --loopback", { cause });
    }
    run(`ip link add ${name} type veth peer name eth0 netns ${name}`);
    run(`ip address add 198.18.${subnet}.1/24 dev ${name}`);
    run(`ip link set ${name} up`);
    run(`ip -n ${name} address add ${this.address}/24 dev eth0`);
    run(`ip -n ${name} link set eth0 up`);
  }

  /** The server listens on `address`, and not on the loopback address that its `url` names. */
  async startServer(version: string, scratch: string): Promise<LocalServer> {
    const { path } = await findServer({ version });
    const binary = join(scratch, `${this.#name}.sh`);
    await writeFile(binary, `#!/bin/sh\nexec ip netns exec ${this.#name} '${path}' "$@"\n`, { mode: 0o755 });
    return await LocalServer.start({ binary, args: ["--addr", this.address] });
  }

  [Symbol.dispose](): void {
    run(`ip netns delete ${this.#name}`);
  }
}
