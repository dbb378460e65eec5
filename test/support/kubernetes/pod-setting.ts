import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { serverCache } from "../../../src/drill/servers/server-cache.ts";
import type { ControlPlane } from "./control-plane.ts";
import type { FileSource, Pod } from "./pod.ts";

/** What a pod's process gets. */
export interface PodSetting {
  readonly args: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly directory: string;
}

const dockerfile = readFileSync(new URL("../../../deploy/docker/Dockerfile", import.meta.url), "utf8");
const inImage = (name: string): string => new RegExp(`^ENV ${name}=(.*)$`, "m").exec(dockerfile)?.[1] ?? "";
const imageArguments = JSON.parse(/^CMD (.*)$/m.exec(dockerfile)?.[1] ?? "") as readonly string[];

export const claimDirectory = (root: string, namespace: string, claim: string): string =>
  join(root, "claims", namespace, claim);

/** Makes the pod's volumes below `root`. Throws while a secret, a config map or a claim is missing. */
export async function preparePod(plane: ControlPlane, pod: Pod, root: string, address: string): Promise<PodSetting> {
  const { namespace, uid } = pod.metadata;
  const [container] = pod.spec.containers;
  const get = (kind: string, name: string | undefined): Promise<{ readonly data?: Record<string, string> }> =>
    plane.call("GET", `/api/v1/namespaces/${namespace}/${kind}/${name}`);
  const directory = join(root, "pods", uid);
  rmSync(directory, { recursive: true, force: true });
  const mounts = container.volumeMounts.map(({ name, mountPath }) => {
    const volume = pod.spec.volumes.find((one) => one.name === name) ?? assert.fail(`no volume ${name}`);
    const claim = volume.persistentVolumeClaim?.claimName;
    const local = claim ? claimDirectory(root, namespace, claim) : join(directory, mountPath);
    return { volume, mountPath, claim, local };
  });
  // What is not mounted is looked for below the pod's directory, and never among the files of this machine.
  const localize = (text: string): string =>
    text.replaceAll("0.0.0.0", address).replace(/(?<=^|[\s="'])\/[\w./-]+/g, (path) => {
      const mount = mounts.find(({ mountPath }) => `${path}/`.startsWith(`${mountPath}/`));
      return mount ? mount.local + path.slice(mount.mountPath.length) : join(directory, path);
    });

  async function entriesOf({ configMap, secret }: FileSource): Promise<readonly (readonly [string, string])[]> {
    if (configMap) {
      const { data = {} } = await get("configmaps", configMap.name);
      return Object.entries(data).map(([name, text]) => [name, localize(text)]);
    }
    if (!secret) return [];
    const { data = {} } = await get("secrets", secret.name ?? secret.secretName);
    const items = secret.items ?? Object.keys(data).map((key) => ({ key, path: key }));
    return items.map(({ key, path }) => [path, atob(data[key] ?? assert.fail(`the secret has no entry ${key}`))]);
  }

  for (const { volume, claim, local } of mounts) {
    if (claim) await get("persistentvolumeclaims", claim);
    mkdirSync(local, { recursive: true });
    const entries = (await Promise.all((volume.projected?.sources ?? [volume]).map(entriesOf))).flat();
    if (entries.length > 0) writeAsKubelet(local, entries);
  }

  const variables = new Map<string, string>();
  const expand = (text: string): string => text.replace(/\$\((\w+)\)/g, (all, name) => variables.get(name) ?? all);
  for (const { secretRef } of container.envFrom ?? []) {
    for (const [name, value] of await entriesOf({ secret: secretRef })) variables.set(name, value);
  }
  for (const { name, value = "", valueFrom } of container.env ?? []) {
    variables.set(name, valueFrom ? fieldOf(pod, valueFrom.fieldRef?.fieldPath) : localize(expand(value)));
  }
  const env = {
    PATH: process.env.PATH,
    NODE_COMPILE_CACHE: process.env.NODE_COMPILE_CACHE,
    TMPDIR: localize("/tmp"),
    // The image has its nats-servers, too.
    RELIGHT_SERVER_DIRECTORY: await serverCache(process.env),
    RELIGHT_SERVER_SOURCES: "none",
    HOME: localize(inImage("HOME")),
    // Commands do without the image's file, but only under its real name.
    RELIGHT_CONFIG: [localize(inImage("RELIGHT_CONFIG"))].find(existsSync),
    ...Object.fromEntries(variables),
  };
  return { args: (container.args ?? imageArguments).map((word) => localize(expand(word))), env, directory };
}

/** A kubelet writes the files into a hidden directory, and links to them through a second link. */
function writeAsKubelet(directory: string, entries: readonly (readonly [string, string])[]): void {
  mkdirSync(join(directory, "..version"));
  symlinkSync("..version", join(directory, "..data"));
  for (const [name, text] of entries) {
    writeFileSync(join(directory, "..version", name), text, { mode: 0o440, flag: "wx" });
    symlinkSync(join("..data", name), join(directory, name));
  }
}

function fieldOf({ metadata }: Pod, path = ""): string {
  const [, kind, key = ""] = /^metadata\.(labels|annotations)\['(.*)'\]$/.exec(path) ?? assert.fail(`unknown: ${path}`);
  return metadata[kind as "labels" | "annotations"]?.[key] ?? "";
}
