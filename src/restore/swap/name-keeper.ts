import { nuid } from "@nats-io/nats-core";
import { asRelightError, ignoring, isRelightError, RelightError } from "../../errors.ts";
import { ApiErrorCode } from "../../jetstream/api-error-codes.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { mayBeClustered } from "../../jetstream/clustering.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { leftoversOf } from "../../jetstream/name-holder.ts";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { Context } from "../../system/context.ts";
import { pause } from "../../system/until.ts";
import { limitsFor } from "../plan/account-limits.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { createdWithoutFiles, isUnanswered } from "./swap-errors.ts";

/** A controller that is fast enough to race with the restore creates its stream within this time. */
const headStartMs = 400;
/** How many rivals it takes to create the placeholder, where a race is harmless. */
const harmlessRivals = 3;
const noRoomCodes: readonly unknown[] = [
  ApiErrorCode.streamsLimit,
  ApiErrorCode.storageExceeded,
  ApiErrorCode.accountResourcesExceeded,
];

/**
 * Reserves a stream's subjects during its swap, so that a controller cannot recreate the stream. A temporary
 * placeholder stream overlaps the subjects, which makes the server reject the creation. A stream that a controller does
 * create is called a rival.
 *
 * After a crash, the placeholder also locks out applications. It is therefore created up front only where a rival could
 * lose messages, and otherwise after rivals have appeared.
 */
export class NameKeeper {
  readonly #api: JetStreamApi;
  readonly #config: StreamConfig;
  #placeholder: string | undefined;
  #rivals = 0;
  #hasRoom = true;

  /** `left`: the temporary stream of a killed swap. It goes on holding the name. */
  constructor(api: JetStreamApi, config: StreamConfig, left?: string) {
    this.#placeholder = left;
    this.#api = api;
    this.#config = config;
  }

  /**
   * Creates the placeholder if it is needed and permissions and limits allow it. `isCostly`: a rival wastes a whole
   * transfer, because its messages cannot be appended.
   */
  async beforeDeletion({
    isRival,
    isCostly,
    live,
  }: {
    readonly isRival: boolean;
    readonly isCostly: boolean;
    readonly live: StreamConfig | undefined;
  }): Promise<void> {
    // A new interest stream acknowledges and drops every message until it has consumers.
    const wouldDrop = this.#config.retention === "interest";
    const isDue = isRival && (isCostly || ++this.#rivals >= harmlessRivals || this.#mayCollide);
    if (wouldDrop || this.#mayLoseFiles || isDue) await this.#hold(live);
  }

  /** Throws SOURCE_CHANGED if the name is taken again. A stream with other subjects gets past the temporary one. */
  async afterDeletion(): Promise<void> {
    const { name } = this.#config;
    if (this.#mayLoseFiles && (await this.#api.findStream(name))) throw createdWithoutFiles(name);
  }

  get isHolding(): boolean {
    return this.#placeholder !== undefined;
  }

  /** Call this between the deletion and the restore. */
  async letRivalGoFirst(context: Context): Promise<void> {
    if (this.#mayCollide) await pause(context, headStartMs);
  }

  /** Throws what the API throws. */
  async release(): Promise<void> {
    if (this.#placeholder) await this.#api.deleteStream(this.#placeholder).catch(ignoring("PERMISSION_DENIED"));
    this.#placeholder = undefined;
  }

  /** Whether the server has run out of room while the temporary stream exists. */
  isInTheWay(error: unknown): boolean {
    return this.isHolding && isRelightError(error) && noRoomCodes.includes(error.context.errCode);
  }

  /** Releases the name for the rest of the swap. Throws what the API throws. */
  giveWay(): Promise<void> {
    this.#hasRoom = false;
    return this.release();
  }

  /** The error to end with, if the restore may have met a creation and left a broken stream. */
  async collision(error: unknown): Promise<RelightError | undefined> {
    const { name } = this.#config;
    const hasCollided =
      isRelightError(error, "STREAM_EXISTS") && error.context.errCode === ApiErrorCode.streamNameInUse;
    if (hasCollided && this.#mayLoseFiles) return createdWithoutFiles(name);
    if (!isUnanswered(error, name) || !this.#mayCollide || !versionRules(this.#api.hostVersion).hangsAfterCollision)
      return undefined;
    if (asRelightError(error).context.isCollisionFree) return undefined;
    // An election can swallow the request. The name is then still free, and the next attempt deletes nothing.
    const names = await this.#api.streamNames().catch(ignoring());
    if (names && !names.includes(name)) return undefined;
    const cause = "Another client may have created the stream at the same time";
    return new RelightError("TIMEOUT", `the restore of "${name}" timed out. ${cause}. No messages were lost`, {
      cause: error,
      context: { stream: name, isCollision: true },
      hint:
        "Do not delete the stream, as this can hang nats-server versions before 2.11.9. Pause any stream controller, restart the servers " +
        "one at a time, then rerun the command.",
    });
  }

  async #hold(live: StreamConfig | undefined): Promise<void> {
    const config = placeholderOf(this.#config, nuid.next(), live && withoutAside(live).subjects);
    if (!config || this.#placeholder || !this.#hasRoom) return;
    try {
      // Tests the permission first: a user who cannot delete the placeholder must not create it.
      await this.#api.deleteStream(config.name);
      this.#placeholder = config.name;
      await this.#api.createStream(config);
    } catch (error) {
      if (!isRelightError(error, "TIMEOUT")) this.#placeholder = undefined;
    }
  }

  /**
   * A single server can remove the files of a stream that is created during a deletion or a restore of that name.
   * Source: nats-server server/stream.go (`stop`, `RestoreStream`).
   */
  get #mayLoseFiles(): boolean {
    return this.#api.topology === "standalone" && this.#config.storage !== "memory";
  }

  get #mayCollide(): boolean {
    const isCluster = mayBeClustered(this.#api);
    return isCluster && !this.#placeholder && versionRules(this.#api.hostVersion).restoresCollide;
  }
}

/** Whether the temporary stream of a swap could take the place that another restore needs under `max_streams`. Pure. */
export const competesForStreams = ({ clustered, account }: RestoreTarget, config: StreamConfig): boolean =>
  !clustered && limitsFor(account, config).max_streams > 0;

/** Distinguishes a placeholder from the other temporary streams of a restore. Pure. */
const isPlaceholder = ({ no_ack, max_msgs }: StreamConfig): boolean => no_ack === true && max_msgs === 1;

/**
 * The placeholder's configuration. It never acknowledges a message, and replaces wildcards with an unused token so that
 * it receives none. It also covers `liveSubjects`, which a controller may use instead of the backup's. Pure.
 */
export function placeholderOf(
  { name, subjects = [], placement }: StreamConfig,
  id: string,
  liveSubjects: readonly string[] = [],
): StreamConfig | undefined {
  const wildcard = /(?<=^|\.)[*>](?=\.|$)/g;
  const overlapping = (candidates: readonly string[]): readonly string[] => {
    const unused = candidates
      .filter((subject) => subject.search(wildcard) >= 0)
      .map((subject) => subject.replace(wildcard, id));
    return unused.length > 0 ? unused : candidates.slice(0, 1);
  };
  const held = new Set([subjects, liveSubjects].flatMap(overlapping));
  if (held.size === 0) return undefined;
  return {
    name: interimNames.origin(name, id),
    subjects: [interimNames.originSubject(id), ...held],
    storage: "file",
    num_replicas: 1,
    no_ack: true,
    max_msgs: 1,
    max_bytes: 1_024,
    ...(placement && { placement }),
  };
}

/** By stream: the temporary stream with which a killed swap still holds its name. Pure. */
export function leftPlaceholders({ streams }: RestoreTarget, names: readonly string[]): Map<string, string> {
  const holding = new Set(streams.flatMap(({ config }) => (isPlaceholder(config) ? config.name : [])));
  const heldBy = (stream: string): string | undefined =>
    leftoversOf(streams, stream).find(({ kind, name }) => kind === "origin" && holding.has(name))?.name;
  return new Map(
    names.flatMap((stream) => {
      const name = heldBy(stream);
      return name === undefined ? [] : [[stream, name]];
    }),
  );
}

/** The account as it is once these temporary streams are deleted. Pure. */
export const withoutStreams = (target: RestoreTarget, names: readonly string[]): RestoreTarget =>
  names.length === 0
    ? target
    : { ...target, streams: target.streams.filter(({ config }) => !names.includes(config.name)) };

/** The names of the temporary streams that killed restores of a stream have left. Pure. */
export const temporaryOf = ({ streams }: RestoreTarget, stream: string): readonly string[] =>
  leftoversOf(streams, stream).flatMap(({ kind, name }) => (kind === "origin" ? name : []));
