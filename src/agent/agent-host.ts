import type { RequestListener } from "node:http";
import type { Repository } from "../repository/repository.ts";
import type { Store } from "../repository/store/store.ts";
import type { AgentSettings, RepositorySettings } from "./configuration/settings.ts";
import type { RepositoryView } from "./repository-view.ts";

/** What the agent needs of the command line. */
export interface AgentHost {
  /**
   * Asks for a password where none is given and somebody is there to type it. `wrap` sees all requests to the store.
   */
  readonly openRepository: (settings: RepositorySettings, wrap?: (store: Store) => Store) => Promise<Repository>;
  /**
   * Reads what the page needs. Throws USAGE where others could use it without signing in, and what reading the files
   * throws.
   */
  readonly preparePage: (settings: AgentSettings) => Promise<PreparedPage>;
  /** Relight's name and version, for manifests and reports. */
  readonly tool: string;
}

/** The page that the agent serves beside its status. */
export interface PreparedPage {
  /** Where people find it, if the agent listens on this port. */
  readonly address: (port: number) => string;
  /** Undefined: the agent speaks plain HTTP. */
  readonly tls: { readonly cert: string; readonly key: string } | undefined;
  /** The caller disposes the page. `repository` and `view` must stay usable until then. */
  readonly open: (repository: Repository, view: RepositoryView) => AgentPage;
}

/** Disposing it waits for a restore or a recovery that the page has started. */
export interface AgentPage extends AsyncDisposable {
  /** Answers every request that it gets, also with an error. */
  readonly handle: RequestListener;
}
