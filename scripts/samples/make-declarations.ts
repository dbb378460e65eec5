// Writes testdata/released/declarations/<commit>.json.gz: the types that a release exports, with its package.json.
//   node scripts/samples/make-declarations.ts bd56c26f

import { mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { inScratch, runProgram } from "../../src/drill/servers/run-program.ts";
import { reachedDeclarations } from "../package/reached-declarations.ts";
import { root } from "../project-root.ts";

const [commit = "HEAD"] = process.argv.slice(2);

await inScratch(async (cwd) => {
  const options = { cwd, timeoutMs: 600_000 };
  await runProgram("git", ["-C", root, "archive", "--output", join(cwd, "source.tar"), commit], options);
  await runProgram("tar", ["-xf", "source.tar"], options);
  await symlink(join(root, "node_modules"), join(cwd, "node_modules"), "junction");
  await runProgram(process.execPath, ["scripts/build-kernels.mjs"], options);
  const tsc = ["node_modules/typescript/bin/tsc", "-p", "tsconfig.build.json", "--emitDeclarationOnly"];
  await runProgram(process.execPath, [...tsc, "--removeComments"], options);

  const { name, type, exports } = JSON.parse(await readFile(join(cwd, "package.json"), "utf8"));
  const files: Record<string, string> = { "package.json": JSON.stringify({ name, type, exports }) };
  for (const file of reachedDeclarations(join(cwd, "dist"), exports))
    files[`dist/${file}`] = await readFile(join(cwd, "dist", file), "utf8");
  const sample = join(root, "testdata", "released", "declarations", `${commit}.json.gz`);
  await mkdir(dirname(sample), { recursive: true });
  await writeFile(sample, gzipSync(JSON.stringify(files)));
});
