import type { Repository } from "../../repository/repository.ts";
import type { JobDocument, ReleaseOrder, ReleasePlanDocument, ReleaseRequest } from "./api.ts";
import { Jobs } from "./changes/jobs.ts";
import { RecoveryService } from "./changes/recovery-service.ts";
import { planLossRelease, releaseJob } from "./changes/release-losses.ts";
import { RestoreService } from "./changes/restore-service.ts";
import type { Servers } from "./changes/servers.ts";

interface ServicesOptions {
  readonly repository: Repository;
  readonly servers: Servers;
  readonly signal: AbortSignal;
  readonly onChange: (job: JobDocument) => void;
}

/** Plans and runs the restores and recoveries that people ask for on the page. */
export class Services implements AsyncDisposable {
  readonly jobs: Jobs;
  readonly restore: RestoreService;
  readonly recovery: RecoveryService;
  readonly planRelease: (request: ReleaseRequest) => Promise<ReleasePlanDocument>;
  /** It is a job, so that the repository records who has ordered it. */
  readonly release: (order: ReleaseOrder, user: string) => Promise<JobDocument>;

  constructor({ repository, servers, signal, onChange }: ServicesOptions) {
    this.jobs = new Jobs({ signal, onChange, repository });
    this.restore = new RestoreService(repository, servers, this.jobs);
    this.recovery = new RecoveryService(repository, servers, this.jobs);
    this.planRelease = (request) => planLossRelease(repository, request);
    this.release = async (order, user) => this.jobs.begin({ ...(await releaseJob(repository, servers, order)), user });
  }

  /** Waits for what runs. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.jobs.end();
    await this.restore[Symbol.asyncDispose]();
  }
}
