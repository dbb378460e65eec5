import { existsSync } from "node:fs";
import { mkdir, readFile, rename } from "node:fs/promises";
import { dirname, join } from "node:path";
import { goInstall } from "../../../src/drill/servers/fetch-from-go.ts";
import { runProgram } from "../../../src/drill/servers/run-program.ts";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";

const version = "2.16.0";

/** The real `nsc`, with a store of its own. */
export class Nsc {
  readonly path: string;
  /** What a shell needs, so that its `nsc` uses this store. */
  readonly variables: Readonly<Record<string, string>>;
  readonly #home: string;

  private constructor(path: string, home: string) {
    this.path = path;
    this.#home = home;
    this.variables = {
      HOME: home,
      XDG_CONFIG_HOME: join(home, ".config"),
      XDG_DATA_HOME: join(home, ".local", "share"),
      NSC_NO_GITHUB_UPDATES: "1",
    };
  }

  /** Builds the pinned version with Go into the project's cache, unless it is there. `home` is a temporary directory. */
  static async find(home: string): Promise<Nsc> {
    const path = join(dirname(await serverCache(process.env)), "nsc", version, "nsc");
    if (!existsSync(path)) {
      await mkdir(dirname(path), { recursive: true });
      const partial = `${path}.${process.pid}.partial`;
      await goInstall(`github.com/nats-io/nsc/v2@v${version}`, "nsc", partial, process.env);
      await rename(partial, path);
    }
    await mkdir(home, { recursive: true });
    return new Nsc(path, home);
  }

  /** Runs a command, whose words are separated by spaces, unlike those of `more`. Returns its stdout, and rejects if it fails. */
  run(command: string, ...more: readonly string[]): Promise<string> {
    const kept = Object.entries(process.env).filter(([name]) => !/^(NATS_|NSC_|NKEYS_|XDG_)/.test(name));
    const env = { ...Object.fromEntries(kept), ...this.variables };
    return runProgram(this.path, [...command.split(" "), ...more], { timeoutMs: 120_000, env, cwd: this.#home });
  }

  /** Adds a user, and returns the content of its credentials file. */
  async addUser(account: string, name: string, flags = ""): Promise<string> {
    await this.run(`add user -a ${account} -n ${name} ${flags}`.trim());
    return await this.run(`generate creds -a ${account} -n ${name}`);
  }

  /** The public key of an account, or of one of its users. */
  async keyOf(account: string, user?: string): Promise<string> {
    const what = user === undefined ? `account -n ${account}` : `user -a ${account} -n ${user}`;
    return JSON.parse(await this.run(`describe ${what} --field sub`));
  }

  seedOf(key: string): Promise<string> {
    const keys = join(this.#home, ".local/share/nats/nsc/keys/keys");
    return readFile(join(keys, key.slice(0, 1), key.slice(1, 3), `${key}.nk`), "utf8");
  }
}
