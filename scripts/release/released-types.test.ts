import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { it } from "node:test";
import { gunzipSync } from "node:zlib";
import { inScratch } from "../../src/drill/servers/run-program.ts";
import { root } from "../project-root.ts";

/** What each release asked of the server's greeting in a `Wire`. */
const greetings = {
  "22894439": '{ version: "2.15.1", max_payload: 1024 }',
  bd56c26f: '{ version: "2.15.1", max_payload: 1024, server_name: "n1" }',
  "0e67dc98": '{ version: "2.15.1", max_payload: 1024, server_name: "n1" }',
  "692f4e61": '{ version: "2.15.1", max_payload: 1024, server_name: "n1" }',
  d20d8b36: '{ version: "2.15.1", max_payload: 1024, server_name: "n1" }',
  fa5bb589: '{ version: "2.15.1", max_payload: 1024, server_name: "n1" }',
};

const programFor = (greeting: string): string => `
import { ArchiveInspector } from "relight/formats";
import { isRelightError, JetStreamApi, restoreStream, snapshotStream, type Wire } from "relight/jetstream";
import { openRepository } from "relight/repository";

const wire: Wire = {
  info: ${greeting},
  isClosed: () => false,
  closed: async () => {},
  close: async () => {},
  rtt: async () => 1,
  publish: () => {},
  subscribe: () => ({ unsubscribe: () => {} }),
  request: async () => ({ data: new Uint8Array() }),
};
const { config, chunks } = await snapshotStream(wire, "ORDERS", { onProgress: ({ bytes }) => bytes + 1 });
for await (const chunk of chunks) new ArchiveInspector().push(chunk);
export const messages: number = (await restoreStream(wire, { config, archive: chunks })).state.messages;
await new JetStreamApi(wire).streamInfo("ORDERS").catch((error) => isRelightError(error, "STREAM_NOT_FOUND"));

const repository = await openRepository("backups", { password: "secret" });
const { snapshot } = await repository.backup({ server: "localhost" });
await repository.restore({ server: "localhost" }, { streams: ["ORDERS"], at: snapshot, as: "COPY" });
for await (const { subject, payload } of repository.readMessages("ORDERS")) subject.repeat(payload.length);
// @ts-expect-error
export const freed: string = await repository.prune();
`;

/** Imports every name that the entries of a package list. */
function allImports(files: Readonly<Record<string, string>>): string {
  const entries = Object.entries<{ types?: string }>(JSON.parse(files["package.json"] ?? "").exports);
  const lines = entries.flatMap(([path, { types = "" }], entry) =>
    [...(files[types.slice(2)] ?? "").matchAll(/(\w+)(?=,| \})/g)].map(
      ([name]) => `import type { ${name} as ${name}${entry} } from "relight${path.slice(1)}";`,
    ),
  );
  assert.ok(lines.length > 40, `${lines.length} names`);
  return lines.join("\n");
}

/** Returns the errors. */
function compile(cwd: string): Promise<string> {
  const tsc = join(root, "node_modules", "typescript", "bin", "tsc");
  const flags = "--noEmit --strict --skipLibCheck --module nodenext --target es2022 --types node".split(" ");
  return new Promise((resolve) => {
    execFile(process.execPath, [tsc, ...flags, "program.mts"], { cwd }, (error, stdout) =>
      resolve(stdout || (error?.message ?? "")),
    );
  });
}

for (const [commit, greeting] of Object.entries(greetings)) {
  it(`a program that compiles against the declarations of ${commit} compiles against today's`, () =>
    inScratch(async (project) => {
      const sample = await readFile(join(root, "testdata", "released", "declarations", `${commit}.json.gz`));
      const files: Record<string, string> = JSON.parse(gunzipSync(sample).toString());
      const installed = join(project, "node_modules", "relight");
      for (const [path, text] of Object.entries(files)) {
        await mkdir(dirname(join(installed, path)), { recursive: true });
        await writeFile(join(installed, path), text);
      }
      for (const scope of ["@nats-io", "@types"])
        await symlink(join(root, "node_modules", scope), join(project, "node_modules", scope), "junction");
      await writeFile(join(project, "program.mts"), allImports(files) + programFor(greeting));
      assert.equal(await compile(project), "");

      await rm(installed, { recursive: true });
      await symlink(root, installed, "junction");
      assert.equal(await compile(project), "");
    }));
}
