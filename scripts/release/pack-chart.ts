import { cp, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { parseDocument } from "yaml";
import { inScratch, runProgram } from "../../src/drill/servers/run-program.ts";
import { root } from "../project-root.ts";

/** Packs the Helm chart into `file`. `image`: where the release's image is published, as in "ghcr.io/owner/relight". */
export function packChart(file: string, image: string | undefined): Promise<void> {
  return inScratch(async (scratch) => {
    await cp(join(root, "deploy", "helm", "relight"), join(scratch, "relight"), { recursive: true });
    if (image) {
      // Not in values.yaml: `--reuse-values` would ignore that, and `image.registry` would stand before a registry.
      const path = join(scratch, "relight", "Chart.yaml");
      const chart = parseDocument(await readFile(path, "utf8"));
      chart.setIn(["annotations", "relight/image"], image);
      await writeFile(path, chart.toString());
    }
    await runProgram("tar", ["-czf", file, "relight"], { cwd: scratch, timeoutMs: 60_000 });
  });
}
