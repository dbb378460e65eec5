import { createHash } from "node:crypto";
import { globSync, statSync } from "node:fs";
import { mkdir, readFile, rename, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { inScratch, runProgram } from "../../src/drill/servers/run-program.ts";
import { bundledLicenses, licenseSection } from "../package/bundled-licenses.ts";
import { root } from "../project-root.ts";
import { listComponents } from "./list-components.ts";
import { fetchNode, nodeLicense, nodeVersion, ownTarget, programSuffix, type Target } from "./node-programs.ts";
import { signMachO } from "./sign-mach-o.ts";
import { unsignPe } from "./unsign-pe.ts";
import { entryName, writeContents } from "./write-contents.ts";

/**
 * Builds Relight as one file for each of `targets` into `output`, with LICENSES.txt, an SBOM and SHA256SUMS. Without
 * targets it builds `relight` for this machine. Returns the paths of the programs.
 */
export function buildBinaries(output: string, targets: readonly Target[] = []): Promise<readonly string[]> {
  const own = ownTarget();
  const wanted =
    targets.length === 0
      ? [{ target: own, name: `relight${programSuffix(own)}` }]
      : targets.map((target) => ({ target, name: `relight-${target}${programSuffix(target)}` }));
  return inScratch(async (scratch) => {
    const fetched = new Map<Target, Promise<string>>();
    const nodeFor = (target: Target): Promise<string> => {
      if (!fetched.has(target)) fetched.set(target, fetchNode(target, scratch));
      return fetched.get(target)!;
    };
    const contents = join(scratch, "contents");
    const [builder, inputs] = await Promise.all([nodeFor(own), writeContents(contents)]);
    await mkdir(output, { recursive: true });
    for (const { target, name } of wanted) {
      const program = await fillNode(builder, await nodeFor(target), contents, join(scratch, name));
      await replaceFile(join(output, name), fixSignature(program, target), 0o755);
    }
    const licenses = [
      licenseSection("Relight", await readFile(join(root, "LICENSE"), "utf8")),
      licenseSection(`Node.js ${nodeVersion}`, await nodeLicense(await nodeFor(own === "win-x64" ? "linux-x64" : own))),
      bundledLicenses(root, inputs),
    ];
    await replaceFile(join(output, "LICENSES.txt"), licenses.join(""));
    await replaceFile(join(output, "relight.cdx.json"), `${JSON.stringify(listComponents(inputs), undefined, 2)}\n`);
    await writeChecksums(output);
    return wanted.map(({ name }) => join(output, name));
  });
}

/** Lets `builder` put the files of `contents` into a copy of the program `node`, and returns its bytes. */
async function fillNode(builder: string, node: string, contents: string, output: string): Promise<Buffer> {
  const files = globSync("**", { cwd: contents })
    .filter((file) => file !== entryName && statSync(join(contents, file)).isFile())
    .map((file) => file.replaceAll("\\", "/"))
    .sort();
  const settings = {
    executable: node,
    output,
    // Relative paths keep this machine's directories out of the file, so every build gives the same bytes.
    main: entryName,
    assets: Object.fromEntries(files.map((file) => [file, file])),
    disableExperimentalSEAWarning: true,
  };
  await writeFile(`${output}.json`, JSON.stringify(settings));
  await runProgram(builder, ["--build-sea", `${output}.json`], { cwd: contents, timeoutMs: 600_000 });
  return await readFile(output);
}

/** Node's own signature does not hold for the changed program. */
function fixSignature(program: Buffer, target: Target): Buffer {
  if (target === "darwin-arm64") return signMachO(program, "relight");
  return target === "win-x64" ? unsignPe(program) : program;
}

/** A running program cannot be overwritten, but it can be replaced. */
async function replaceFile(path: string, content: Buffer | string, mode = 0o644): Promise<void> {
  const partial = `${path}.${process.pid}.partial`;
  await writeFile(partial, content, { mode });
  await rename(partial, path);
}

/** Lists all that was built in the directory, also by earlier builds, as `sha256sum --check` reads them. */
export async function writeChecksums(directory: string): Promise<void> {
  const lines: string[] = [];
  const files = globSync(["relight*", "LICENSES.txt"], { cwd: directory, exclude: ["*.partial"] });
  for (const file of files.sort()) {
    const hash = createHash("sha256").update(await readFile(join(directory, file)));
    lines.push(`${hash.digest("hex")}  ${file}\n`);
  }
  await replaceFile(join(directory, "SHA256SUMS"), lines.join(""));
}
