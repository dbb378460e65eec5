import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { ContainerClient, StorageSharedKeyCredential } from "@azure/storage-blob";
import { freePorts } from "../../../src/drill/servers/free-ports.ts";
import { eventually } from "../eventually.ts";
import { azureAccount, connectionString } from "./azure-credentials.ts";
import { installAzurite, installFakeGcs } from "./install-emulators.ts";
import { useNoRealCloud } from "./no-real-cloud.ts";

/** An emulator of a cloud's store, on loopback, with its objects in memory. */
export interface Emulator extends AsyncDisposable {
  readonly origin: string;
  /** Returns the address of a new bucket. */
  makeBucket(options?: { readonly versioned?: boolean }): Promise<string>;
  /** Points this process and its children at the emulator, or at a proxy in front of it. */
  use(origin?: string): void;
}

export const azureKey = new StorageSharedKeyCredential(azureAccount.name, azureAccount.key);

const newName = (): string => `test-${randomBytes(6).toString("hex")}`;

async function listening(
  program: string,
  args: (port: string) => readonly string[],
): Promise<Pick<Emulator, "origin"> & AsyncDisposable> {
  useNoRealCloud();
  const [port = 0] = await freePorts(1);
  const env = { ...process.env, AZURITE_ACCOUNTS: `${azureAccount.name}:${azureAccount.key}` };
  const child = spawn(program, args(String(port)), { stdio: "ignore", env });
  const ended = once(child, "exit");
  await eventually(async () => {
    if (child.exitCode !== null) return;
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect");
    socket.destroy();
  });
  assert.equal(child.exitCode, null, `${program} has ended`);
  const stop = async (): Promise<void> => {
    child.kill("SIGKILL");
    await ended;
  };
  return { origin: `http://127.0.0.1:${port}`, [Symbol.asyncDispose]: stop };
}

export async function startAzurite(): Promise<Emulator> {
  const script = await installAzurite();
  const server = await listening(process.execPath, (port) => [
    ...[script, "--blobHost", "127.0.0.1", "--blobPort", port],
    ...["--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck", "--silent"],
  ]);
  return {
    ...server,
    async makeBucket() {
      const name = newName();
      await new ContainerClient(`${server.origin}/${azureAccount.name}/${name}`, azureKey).create();
      return `azure://${name}`;
    },
    use(origin = server.origin) {
      process.env.AZURE_STORAGE_CONNECTION_STRING = connectionString(origin);
    },
  };
}

export async function startFakeGcs(): Promise<Emulator> {
  const server = await listening(await installFakeGcs(), (port) => [
    ...["-scheme", "http", "-host", "127.0.0.1", "-port", port, "-backend", "memory", "-log-level", "error"],
  ]);
  return {
    ...server,
    async makeBucket({ versioned = false } = {}) {
      const name = newName();
      const body = JSON.stringify({ name, versioning: { enabled: versioned } });
      assert.ok((await fetch(`${server.origin}/storage/v1/b`, { method: "POST", body })).ok);
      return `gs://${name}`;
    },
    use(origin = server.origin) {
      process.env.STORAGE_EMULATOR_HOST = origin;
    },
  };
}

export const emulators = [
  ["Azurite", startAzurite],
  ["fake-gcs-server", startFakeGcs],
] as const;
