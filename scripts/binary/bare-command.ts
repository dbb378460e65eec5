import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import { type FillOptions, fillStream } from "../../test/support/fill.ts";
import { testedBinary } from "../../test/support/relight-process.ts";
import { createConsumer, createStream } from "../../test/support/stream-setup.ts";

/** The one file that `npm run test:full -- --binary` has built. */
export const binary: string = testedBinary ?? assert.fail("run this with: npm run test:full -- --binary");

/** Runs a command line, and returns its stdout. Rejects if it fails, or if Node prints a warning. */
export type BareCommand = (...args: readonly string[]) => Promise<string>;

/** `program` with no variables but `env`, so without a PATH that could lead to Node. */
export function bareCommand(program: string, cwd: string, env: NodeJS.ProcessEnv = {}): BareCommand {
  return (...args) =>
    new Promise((resolve, reject) => {
      execFile(program, args, { cwd, env, timeout: 600_000 }, (error, stdout, stderr) => {
        if (error === null && !/^\((?:node|relight):\d+\)/m.test(stderr)) resolve(stdout);
        else reject(new Error(`relight ${args.join(" ")}: ${error?.code ?? "warns"}\n${stdout}${stderr}`));
      });
    });
}

/** Starts a server whose stream ORDERS has messages and a consumer. */
export async function serverWithOrders(version: string, fill: Partial<FillOptions> = {}): Promise<LocalServer> {
  const server = await LocalServer.start({ version });
  const nc = await connect({ servers: server.url });
  await createStream(nc, { name: "ORDERS", subjects: ["orders"] });
  await fillStream(nc, "ORDERS", { messages: 500, size: 500, kind: "json", subjects: ["orders"], ...fill });
  await createConsumer(nc, "ORDERS", { durable_name: "billing", ack_policy: "explicit" });
  await nc.close();
  return server;
}

/** The last line of JSON output. */
export const lastJson = (stdout: string): Record<string, unknown> => JSON.parse(stdout.trim().split("\n").at(-1) ?? "");
