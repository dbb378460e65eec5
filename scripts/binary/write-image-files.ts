import { appendFile, copyFile, cp, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { findServer } from "../../src/drill/servers/find-server.ts";
import { addToCache } from "../../src/drill/servers/server-cache.ts";
import { pinnedVersions } from "../../src/drill/servers/server-versions.ts";
import { licenseSection } from "../package/bundled-licenses.ts";
import { root } from "../project-root.ts";
import { manualFiles } from "./manual-files.ts";

/**
 * Writes all that the container image adds to its base, as it is below /: the one file from the directory `build`,
 * a nats-server of every supported version, their licenses, and the manual.
 */
export async function writeImageFiles(build: string, top: string, tell: (text: string) => void): Promise<void> {
  const local = join(top, "usr", "local");
  const documents = join(local, "share", "doc", "relight");
  for (const directory of [join(local, "bin"), documents]) await mkdir(directory, { recursive: true });
  await copyFile(join(build, "relight"), join(local, "bin", "relight"));
  await copyFile(join(build, "LICENSES.txt"), join(documents, "LICENSES.txt"));
  for (const path of manualFiles()) await cp(join(root, path), join(documents, path));
  for (const minor of Object.keys(pinnedVersions)) {
    const { path, version } = await findServer({ version: minor, onStep: (text) => tell(`${text} ...`) });
    await addToCache(join(local, "lib", "relight", "nats-server"), version, path);
    const notice = "By the NATS Authors, under the license Apache-2.0, whose text is above.";
    await appendFile(join(documents, "LICENSES.txt"), licenseSection(`nats-server ${version}`, notice));
    tell(`nats-server ${version}`);
  }
}
