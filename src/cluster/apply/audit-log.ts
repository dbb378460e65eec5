import { open } from "node:fs/promises";
import { dirname } from "node:path";
import type { Context } from "../../system/context.ts";
import { fileSystemError } from "../../system/files/file-system-error.ts";
import { makeDirectory } from "../../system/files/make-directory.ts";
import { timestamp } from "../../system/timestamp.ts";
import { jsonWithoutSecrets } from "../../text/without-secrets.ts";
import type { PlanStep } from "../plan/cluster-plan.ts";

/** One line of the audit log. */
export interface AuditEntry {
  readonly event:
    | "begun"
    | "planned"
    /** Written before the request is sent. If no result follows, the step may or may not have taken effect. */
    | "step-begun"
    | "step-done"
    | "step-failed"
    /** The step was interrupted, so its result is not known. */
    | "step-cancelled"
    /** Waiting for time to pass, or for the cluster. */
    | "waiting"
    | "ended";
  readonly step?: Pick<PlanStep, "id" | "kind" | "target" | "why" | "risk" | "evidence" | "arguments">;
  /** The observations behind the event, as lines of text. */
  readonly evidence?: readonly string[];
  readonly outcome?: string;
}

/**
 * A log in JSON lines of what was done to a cluster and why. Lines are only appended, and each is on disk before the
 * recovery continues. If a kill cut off the last line, the next run ends it, so that the other lines stay readable.
 */
export class AuditLog {
  readonly path: string;
  readonly #run: string;
  readonly #context: Context;

  private constructor(context: Context, path: string, run: string) {
    this.#context = context;
    this.path = path;
    this.#run = run;
  }

  /** Throws FILE_SYSTEM. Nothing may be done that cannot be recorded. */
  static async open(context: Context, path: string, run: string): Promise<AuditLog> {
    const log = new AuditLog(context, path, run);
    try {
      await makeDirectory(dirname(path));
      await using file = await open(path, "a+", 0o600);
      const { size } = await file.stat();
      const lastByte = Buffer.alloc(1);
      if (size > 0) await file.read(lastByte, 0, 1, size - 1);
      if (size > 0 && lastByte[0] !== 0x0a) await file.writeFile("\n");
    } catch (error) {
      throw fileSystemError(`cannot write the audit log ${path}`, error);
    }
    return log;
  }

  /** Resolves when the line is on disk. Throws FILE_SYSTEM. */
  async write(entry: AuditEntry): Promise<void> {
    const { event, step, ...rest } = entry;
    const line = jsonWithoutSecrets({
      time: timestamp(this.#context),
      run: this.#run,
      event,
      ...stepFields(step),
      ...rest,
    });
    try {
      await using file = await open(this.path, "a", 0o600);
      await file.writeFile(`${line}\n`);
      await file.datasync();
    } catch (error) {
      throw fileSystemError(`cannot write the audit log ${this.path}`, error);
    }
  }
}

function stepFields(step: AuditEntry["step"]): object {
  if (step === undefined) return {};
  const { id, kind, target, why, risk, evidence, arguments: stepArguments } = step;
  return { step: { id, kind, target, why, risk, evidence, arguments: stepArguments } };
}
