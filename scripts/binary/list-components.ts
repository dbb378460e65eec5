import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Inputs } from "../package/bundle-program.ts";
import { packagesOf } from "../package/bundled-licenses.ts";
import { root } from "../project-root.ts";
import { nodeVersion } from "./node-programs.ts";

interface LockedPackage {
  /** Only if it is not that of its directory. */
  readonly name?: string;
  readonly version: string;
  readonly license?: string;
  readonly integrity?: string;
  readonly dev?: boolean;
}

/**
 * An SBOM in CycloneDX 1.5: Node, the packages that npm installs with Relight, and those of the bundles' `inputs`.
 * `npm sbom` would miss Node and the page's packages, and would name the registry of whoever builds it.
 */
export function listComponents(inputs: Inputs): object {
  const lock = JSON.parse(readFileSync(join(root, "package-lock.json"), "utf8"));
  const { "": own, ...packages } = lock.packages as Record<string, LockedPackage>;
  const bundled = packagesOf(inputs);
  const libraries = Object.entries(packages)
    .filter(([path, { dev }]) => !dev || bundled.has(path))
    .map(([path, locked]) => componentOf(locked.name ?? path.replace(/^.*node_modules\//, ""), locked));
  const node = {
    type: "platform",
    name: "node",
    version: nodeVersion,
    cpe: `cpe:2.3:a:nodejs:node.js:${nodeVersion}:*:*:*:*:*:*:*`,
    licenses: [{ expression: "MIT" }],
  };
  return {
    bomFormat: "CycloneDX",
    specVersion: "1.5",
    version: 1,
    metadata: { component: { type: "application", name: "relight", version: own?.version } },
    components: [node, ...new Map(libraries.map((one) => [one.purl, one])).values()],
  };
}

function componentOf(name: string, { version, license, integrity = "" }: LockedPackage) {
  const [, hash] = /sha512-(\S+)/.exec(integrity) ?? [];
  return {
    type: "library",
    name,
    version,
    purl: `pkg:npm/${name.replace("@", "%40")}@${version}`,
    licenses: license && [{ expression: license }],
    hashes: hash && [{ alg: "SHA-512", content: Buffer.from(hash, "base64").toString("hex") }],
  };
}
