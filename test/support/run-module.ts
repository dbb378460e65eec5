import { execFile } from "node:child_process";
import { promisify } from "node:util";

/** Runs an ES module in a new process with V8's default flags, and parses the JSON that it prints. */
export async function runModule<Output>(source: string): Promise<Output> {
  const args = ["--disable-warning=ExperimentalWarning", "--input-type=module", "--eval", source];
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_OPTIONS: "" } });
  return JSON.parse(stdout) as Output;
}
