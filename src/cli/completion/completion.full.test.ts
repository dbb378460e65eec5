import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../../test/support/eventually.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { builtRelight, relightInShell } from "../../../test/support/relight-process.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";

describe("completion in a shell", () => {
  const resources = new AsyncDisposableStack();
  let home: string;

  before(async () => {
    home = mkdtempSync(join(tmpdir(), "relight-completion-"));
    resources.defer(() => rmSync(home, { recursive: true, force: true }));
    const server = resources.use(await LocalServer.start({ version: "2.12" }));
    await using session = await openTestSession(server.url);
    for (const name of ["ORDERS", "AUDIT"]) await createStream(session.api.connection, { name, subjects: [name] });
    const silent = createServer().listen(0, "127.0.0.1");
    resources.defer(() => void silent.close());
    await once(silent, "listening");
    const dead = `nats://127.0.0.1:${(silent.address() as AddressInfo).port}`;
    for (const directory of ["bin", "nats/context", "all/ORDERS", "elsewhere"]) {
      mkdirSync(join(home, directory), { recursive: true });
    }
    writeFileSync(join(home, "nats/context/here.json"), JSON.stringify({ url: server.url }));
    writeFileSync(join(home, "nats/context/dead.json"), JSON.stringify({ url: dead }));
    writeFileSync(join(home, "nats/context.txt"), "here");
    writeFileSync(join(home, "all/ORDERS/backup.json"), "{}");
    writeFileSync(join(home, "bin/relight"), `#!/bin/sh\nexec ${relightInShell(builtRelight)} "$@"\n`);
    chmodSync(join(home, "bin/relight"), 0o755);
  });
  after(() => resources.disposeAsync());

  /** Runs a shell and returns its output. */
  function inShell(shell: string, ...args: string[]): string {
    const PATH = `${join(home, "bin")}${delimiter}${process.env.PATH}`;
    const env = {
      PATH,
      HOME: home,
      XDG_CONFIG_HOME: home,
      NODE_DISABLE_COMPILE_CACHE: "1",
      TERM: "dumb",
      LANG: "C.UTF-8",
    };
    const ended = spawnSync(shell, args, { env, cwd: home, encoding: "utf8", timeout: 60_000 });
    assert.deepEqual([ended.status, ended.stderr], [0, ""], ended.stdout);
    return ended.stdout;
  }

  /** What `relight completion bash` prints. */
  let forBash: string | undefined;

  /** The candidates that bash offers after a line. */
  function bash(line: string): string[] {
    const typed = `COMP_LINE='${line}'; COMP_POINT=\${#COMP_LINE}; COMP_WORDS=($COMP_LINE)`;
    forBash ??= inShell("bash", "--norc", "-c", "relight completion bash");
    const script = `source <(printf %s "$1"); ${typed}; _relight; printf '%s\\n' "\${COMPREPLY[@]}"`;
    return inShell("bash", "--norc", "-c", script, "bash", forBash).split("\n").filter(Boolean);
  }

  for (const [line, offered] of [
    ["relight str", ["stream"]],
    ["relight stream ", ["backup", "restore", "ls", "info", "cluster"]],
    ["relight stream backup --chunk", ["--chunk-size"]],
    ["relight stream restore ./x --if-exists s", ["skip", "side-by-side"]],
    // Bash treats the text after "=" as a separate word.
    ["relight stream restore ./x --storage=", ["file", "memory"]],
    ["relight --context ", ["dead", "here"]],
    ["relight stream info ", ["AUDIT", "ORDERS"]],
    ["relight backup ", ["AUDIT", "ORDERS"]],
    ["relight restore ", ["latest"]],
    ["relight restore latest -r e", ["elsewhere"]],
    ["relight import ", ["all"]],
    ["relight -s 127.0.0.1:1 stream info ", []],
    ["relight stream backup ORDERS ", ["all", "bin", "elsewhere", "nats"]],
    ["relight stream restore ", ["all"]],
    ["relight stream restore all/", ["all/ORDERS"]],
    ["relight stream restore e", ["elsewhere"]],
    ["relight stream restore ./x --config nats/", ["nats/context", "nats/context.txt"]],
    ["relight stream restore ./x --replicas ", []],
    ["relight completion ", ["bash", "zsh", "fish"]],
  ] as const) {
    it(`offers after "${line}": ${offered.join(", ") || "nothing"}`, () => {
      // On a busy machine a server can answer too late for a person who waits.
      return eventually(() => assert.deepEqual(bash(line).sort(), [...offered].sort()));
    });
  }

  it("quotes a name, which bash would insert as shell syntax", (test) => {
    const file = join(home, "nats/context/x$(id)\x1b.json");
    writeFileSync(file, "{}");
    test.after(() => rmSync(file));
    assert.deepEqual(bash("relight --context x"), [String.raw`x\$\(id\)\\x1b`]);
  });

  it("offers nothing when the server does not answer, and reports no error", () => {
    assert.deepEqual(bash("relight --context dead stream info "), []);
  });

  const missing = (shell: string): string | false =>
    spawnSync(shell, ["--version"]).status === 0 ? false : `${shell} is not installed`;

  it("works in fish", { skip: missing("fish") }, async () => {
    const ask = (line: string): string =>
      inShell("fish", "--no-config", "-c", `relight completion fish | source; complete -C '${line}'`);
    assert.match(ask("relight stream re"), /^restore\trestore one stream/);
    await eventually(() =>
      assert.deepEqual(ask("relight stream info ").trim().split("\n").sort(), ["AUDIT", "ORDERS"]),
    );
    assert.equal(ask("relight stream restore "), "all/\tbackups\n");
  });

  it("works in zsh", { skip: missing("zsh") }, () => {
    // zsh completes only at a prompt, so this starts a terminal and waits for the completed line.
    const script = `
      zmodload zsh/zpty
      zpty terminal zsh -f -i
      zpty -w terminal 'source <(relight completion zsh); PS1="its"" prompt: "'
      zpty -r -m terminal said '*its prompt: *'
      zpty -w -n terminal $'relight stream info O\\t'
      zpty -r -m terminal said '*relight stream info ORDERS *'
      zpty -d terminal
      echo completed`;
    assert.equal(inShell("zsh", "-f", "-c", script), "completed\n");
  });
});
