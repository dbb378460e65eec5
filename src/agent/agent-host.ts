import type { RequestListener } from "node:http";
import { type ErrorCode, isRelightError, RelightError } from "../errors.ts";
import { shellCommand } from "../hints/shell-command.ts";
import type { Failure } from "../maintenance/overview/alarm.ts";
import type { Repository } from "../repository/repository.ts";
import { fateOf } from "../repository/repository-config.ts";
import type { Store } from "../repository/store/store.ts";
import { storeWords } from "../repository/store/store-kinds.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import type { RenewedCertificate } from "./listen.ts";
import type { RepositoryView } from "./repository-view.ts";

/** What the agent needs of the command line. */
export interface AgentHost {
  /** Sends no request. Throws USAGE. */
  readonly openStore: (settings: RepositorySettings) => Promise<Store>;
  /**
   * Asks for a password where none is given and somebody is there to type it. `wrap` sees all requests to the store.
   * Throws NOT_ENCRYPTED if the settings name a key that the repository does not need.
   */
  readonly openRepository: (settings: RepositorySettings, wrap?: (store: Store) => Store) => Promise<Repository>;
  /**
   * Reads what the page needs. Throws USAGE where others could use it without signing in, and what reading the files
   * throws.
   */
  readonly preparePage: (settings: AgentSettings) => Promise<PreparedPage>;
  /** Relight's name and version, for manifests and reports. */
  readonly tool: string;
  /** The version and commit, for the metrics: "1.2.0+5be10154". */
  readonly version?: string;
}

/** The page that the agent serves beside its status. */
export interface PreparedPage {
  /** Where people find it, if the agent listens on this port. */
  readonly address: (port: number) => string;
  /** Creates the token, unless the page has users. A failure is logged, and locks only the page. */
  readonly loadToken: (log: PageAgent["log"]) => Promise<void>;
  /** How to get the token, without the token itself. Undefined if the page has users. */
  readonly tokenHint: (port: number) => string | undefined;
  /** Undefined: the agent speaks plain HTTP. */
  readonly tls: RenewedCertificate | undefined;
  /** Undefined unless the certificate has expired or expires soon. */
  readonly certificateWarning: (nowMs: number) => Failure | undefined;
  /** The caller disposes the page. `repository` and `view` must stay usable until then. */
  readonly open: (repository: Repository, view: RepositoryView, agent: PageAgent) => AgentPage;
  /** A page that shows only why the repository cannot be opened. The caller disposes it. */
  readonly openWaiting: (fault: () => RelightError, log: PageAgent["log"]) => Pick<AgentPage, "handle"> & Disposable;
}

/** What the page can ask of the agent that serves it. */
export interface PageAgent {
  /** Writes to the agent's log. Default: a warning. */
  readonly log: (text: string, kind?: "warning" | "reloaded") => void;
  /** Undefined while an agent without shards stands by. */
  readonly work: () => AgentWork | undefined;
}

export interface AgentWork {
  readonly backups: BackupState;
  /** Only asks. The backup begins within seconds, or after the one that is running. */
  readonly backUpNow: () => void | Promise<void>;
}

/** Times are RFC 3339, by the store's clock. */
export interface BackupState {
  /** Also true while a backup that was asked for has not begun. */
  readonly isRunning: boolean;
  /** Backups wait for the cluster. */
  readonly isPaused: boolean;
  readonly nextAt: string | null;
  /** The last run of this process. */
  readonly last: { readonly at: string; readonly ok: boolean } | null;
  /** Why the last run could not be stored. */
  readonly failure: Failure | null;
}

/** Disposing it waits for a restore or a recovery that the page has started. */
export interface AgentPage extends AsyncDisposable {
  /** Answers every request that it gets, also with an error. */
  readonly handle: RequestListener;
}

/** The catalogue's hints name flags, which the agent does not take. */
const hints: Partial<Record<ErrorCode, (settings: RepositorySettings) => string>> = {
  REPOSITORY_NOT_FOUND: (settings) =>
    `Check the repository location. If it is on a network share, check that it is mounted. To create a new repository, run: ${shellCommand`relight init ${{ typed: storeWords(settings) }}`}`,
  WRONG_KEY: () => "Check the repository's `password_file`, `password_command` or `identity`, or $RELIGHT_PASSWORD.",
};

/**
 * Opens a repository that the configuration names. `wrap` sees all requests to the store. Throws what opening it
 * throws.
 */
export async function openConfigured(
  host: AgentHost,
  settings: RepositorySettings,
  wrap?: (store: Store) => Store,
): Promise<Repository> {
  try {
    return await host.openRepository(settings, wrap);
  } catch (error) {
    const hint = isRelightError(error) && !fateOf(error) ? hints[error.code]?.(settings) : undefined;
    if (!isRelightError(error) || hint === undefined) throw error;
    throw new RelightError(error.code, error.message, { context: error.context, cause: error, hint });
  }
}
