import { executeKeys } from "../../../src/restore/merge/keys/execute-keys.ts";
import { type KeysOptions, type PreparedKeys, prepareKeys } from "../../../src/restore/merge/keys/prepare-keys.ts";
import type { BucketBackup } from "../../../src/restore/merge/keys/read-contents.ts";
import { SleeplessClock } from "../test-clock.ts";
import { letTimePass, MergeScene } from "./merge-scene.ts";

/** Plans and executes the writes to a KV bucket or an object store as separate steps. */
export class BucketScene extends MergeScene {
  readonly backups: BucketBackup[] = [];

  /** Backs up the bucket, and returns a time between the backup and the next write. */
  async checkpoint(): Promise<Date> {
    const source = this.source(await this.backUp());
    const time = await this.now();
    this.backups.push({ source, takenAt: new Date(+time - 1).toISOString() });
    return time;
  }

  async now(): Promise<Date> {
    await letTimePass();
    const time = new Date();
    await letTimePass();
    return time;
  }

  prepare(options: Partial<KeysOptions> = {}): Promise<PreparedKeys> {
    return prepareKeys(this.server.session.api, this.name, { backups: this.backups, ...options });
  }

  async actions(options?: Partial<KeysOptions>): Promise<string[]> {
    return (await this.prepare(options)).plan.keys.map(({ key, action }) => `${action} ${key}`);
  }

  /** Returns the keys that were not written, each with its outcome. */
  async execute(prepared: PreparedKeys): Promise<string[]> {
    const { left } = await executeKeys(this.server.session.api, prepared, { clock: new SleeplessClock() });
    return left.map(({ key, outcome }) => `${outcome} ${key}`);
  }
}
