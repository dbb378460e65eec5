import type { Repository } from "../../repository/repository.ts";
import type { JobDocument } from "./api.ts";
import { noteChange } from "./changes/change-log.ts";
import { Jobs } from "./changes/jobs.ts";
import { RecoveryDesk } from "./changes/recovery-desk.ts";
import { RestoreDesk } from "./changes/restore-desk.ts";
import type { Servers } from "./changes/servers.ts";

interface DesksOptions {
  readonly repository: Repository;
  readonly servers: Servers;
  readonly signal: AbortSignal;
  readonly onChange: (job: JobDocument) => void;
}

/** Where people plan and order what changes something. */
export class Desks implements AsyncDisposable {
  readonly jobs: Jobs;
  readonly restore: RestoreDesk;
  readonly recovery: RecoveryDesk;

  constructor({ repository, servers, signal, onChange }: DesksOptions) {
    this.jobs = new Jobs({ signal, onChange, note: (change) => noteChange(repository, change) });
    this.restore = new RestoreDesk(repository, servers, this.jobs);
    this.recovery = new RecoveryDesk(repository, servers, this.jobs);
  }

  /** Waits for what runs. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.jobs.end();
    await this.restore[Symbol.asyncDispose]();
  }
}
