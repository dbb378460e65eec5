import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";

const programs = ["helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager"];
const packages = ["kubernetes-server=1.34", "kubernetes-client=1.34", "kubernetes-helm", "etcd"];
const cache = join(dirname(await serverCache(process.env)), "kubernetes");

const missingOn = (path: string, names = programs): readonly string[] =>
  names.filter((name) => !path.split(delimiter).some((directory) => existsSync(join(directory, name))));

/**
 * Returns a PATH that has all programs. It looks in $RELIGHT_KUBERNETES_BIN, in Relight's cache and on PATH, and
 * then lets micromamba fill that cache. Throws an error that says how to get them.
 */
export function pathWithKubernetes(): string {
  const { RELIGHT_KUBERNETES_BIN: named, PATH } = process.env;
  const path = [named, join(cache, "bin"), PATH].filter(Boolean).join(delimiter);
  const create = ["create", "--yes", "--prefix", cache, "--override-channels", "--channel", "conda-forge", ...packages];
  if (missingOn(path).length > 0 && missingOn(path, ["micromamba"]).length === 0) {
    console.error(`Installing ${packages.join(", ")} into ${cache} ...`);
    spawnSync("micromamba", [...create, "--quiet"], { stdio: ["ignore", 2, 2] });
  }
  const missing = missingOn(path);
  if (missing.length === 0) return path;
  throw new Error(
    `These programs are missing: ${missing.join(", ")}.\n` +
      "Put them on PATH, or name their directory in RELIGHT_KUBERNETES_BIN. With micromamba or conda:\n" +
      `  conda ${create.join(" ")}`,
  );
}
