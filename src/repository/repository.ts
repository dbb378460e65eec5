import { randomBytes } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { ignoring, isRelightError, RelightError } from "../errors.ts";
import { hintWith } from "../hints/hint.ts";
import { suggested } from "../hints/shell-command.ts";
import { currentDate } from "../system/context.ts";
import { KeyRing } from "./keys/key-ring.ts";
import type { KnownSite } from "./known-site.ts";
import { logPrefix } from "./log/log-names.ts";
import { readLogIndex } from "./log/log-object.ts";
import { LogReader } from "./log/log-reader.ts";
import { compress } from "./packs/compress.ts";
import type { KeyHolder, KeyPair, RepositoryKeys, Unlock } from "./packs/keys.ts";
import { groupPacks } from "./packs/pack-objects.ts";
import { PackReader } from "./packs/pack-reader.ts";
import { objectOf, PackWriter, type PiecePlace, packPrefix } from "./packs/pack-writer.ts";
import { ObjectReader, ObjectWriter } from "./packs/sealed-object.ts";
import { withoutForgedGenerations } from "./packs/trimmed-pack.ts";
import { DamageLog } from "./reports/damage-log.ts";
import type { ReadTarget } from "./reports/read-failures.ts";
import { type Config, configName, encodeConfig, fateOf, lostRepository, readConfig } from "./repository-config.ts";
import { SnapshotWitness } from "./snapshot-witness.ts";
import type { Catalogue, PackObject, SnapshotName, WantedSnapshots } from "./snapshots/catalogue.ts";
import { perStreamMarker, perStreamMarkerText } from "./snapshots/expiry-notes.ts";
import { IndexPages } from "./snapshots/index-pages.ts";
import { KeyedHash } from "./snapshots/keyed-hash.ts";
import { decodeSnapshot, encodeSnapshot, type Snapshot } from "./snapshots/snapshot.ts";
import { decodeRecord, type StreamRecord } from "./snapshots/stream-record.ts";
import { Timeline } from "./snapshots/timeline.ts";
import { addOnlyStore } from "./store/add-only-store.ts";
import { claimPlace, refuseUsedPlace } from "./store/claim-place.ts";
import { tryDelete } from "./store/deletions.ts";
import { listOwn } from "./store/object-names.ts";
import { isSetAside } from "./store/set-aside.ts";
import { siteStore } from "./store/site-store.ts";
import type { Store } from "./store/store.ts";
import { emptiedHint } from "./store/store-as-of.ts";

/** A repository as one site sees it. */
export type OfSite = Repository & { readonly site: KnownSite };

/** An open repository. See docs/design/repository.md. */
export class Repository implements Catalogue {
  /** It deletes no snapshot, hold or pack. */
  readonly store: Store;
  readonly deleting: Pick<Store, "delete">;
  readonly config: Config;
  readonly hash: KeyedHash;
  readonly keyRing: KeyRing;
  readonly timeline: Timeline;
  readonly log = new LogReader(this);
  /** Set if `store` shows one site. Otherwise it is the whole store, whose top is the first site. */
  readonly site: KnownSite | undefined;
  /** The site that a restore of these backups goes to. It gets the restore's records and safety snapshots. */
  readonly target: Repository;
  /** Where it was opened, so that this host remembers its snapshots. Set it before any view is derived. */
  location: string | undefined;
  readonly #whole: Store;
  readonly #packs: PackReader;
  #damageLog: DamageLog | undefined = new DamageLog(() => this.withoutDamageLog());

  private constructor(whole: Store, config: Config, keyRing: KeyRing, site?: KnownSite, target?: Repository) {
    const store = site ? siteStore(whole, site) : whole;
    this.#whole = whole;
    this.site = site;
    this.target = target ?? this;
    // Use the oldest key, because hashes must not change when keys are rotated.
    this.hash = new KeyedHash(keyRing.keys.catalogue.at(-1)?.identity ?? "");
    this.store = withoutForgedGenerations(addOnlyStore(store), this.hash);
    this.deleting = store;
    this.config = config;
    this.keyRing = keyRing;
    this.timeline = new Timeline(this, new Date(config.created));
    this.#packs = new PackReader(this.store, () => [...keyRing.keys.messages, ...keyRing.keys.catalogue]);
  }

  /**
   * Creates a repository. Without a holder, anybody can read it. `onOverwrites` is called if the store has no
   * conditional writes. Throws REPOSITORY_EXISTS and the store's errors.
   */
  static async init(store: Store, holder: KeyHolder | undefined, onOverwrites?: () => void): Promise<Repository> {
    await using place = await claimPlace(store);
    if (place.overwrites) onOverwrites?.();
    const config: Config = {
      format: "relight-repository",
      formatVersion: 1,
      id: randomBytes(16).toString("hex"),
      created: currentDate().toISOString(),
      encryption: holder === undefined ? "none" : "age",
    };
    // The configuration is written last, because it marks the repository as complete.
    const keyRing = await KeyRing.make(store, holder);
    await store.put(configName, encodeConfig(config));
    return new Repository(store, config, keyRing);
  }

  /** Throws REPOSITORY_EXISTS if the store is already in use, and the store's errors. */
  static refuseUsed(store: Store): Promise<void> {
    return refuseUsedPlace(store);
  }

  /** Reads the configuration, which needs no key. Throws REPOSITORY_NOT_FOUND, REPOSITORY_DAMAGED. */
  static readConfig(store: Store): Promise<Config> {
    return readConfig(store);
  }

  /** Throws REPOSITORY_NOT_FOUND, WRONG_KEY, REPOSITORY_DAMAGED. */
  static async open(store: Store, unlock: Unlock): Promise<Repository> {
    const config = await readConfig(store);
    return new Repository(
      store,
      config,
      await KeyRing.open(store, unlock, { isEncrypted: config.encryption === "age" }),
    );
  }

  /**
   * Throws REPOSITORY_NOT_FOUND if the repository is gone. Long-running callers check this regularly: an emptied
   * bucket would accept backups that nobody can read. It also takes rotated keys over, and throws
   * WRONG_KEY if it cannot.
   */
  async checkPlace(): Promise<void> {
    const found = await readConfig(this.store).catch((error: unknown) => {
      throw isRelightError(error, "REPOSITORY_NOT_FOUND")
        ? lostRepository(this.store, undefined, fateOf(error))
        : error;
    });
    if (isDeepStrictEqual(found, this.config)) return void (await this.keyRing.current());
    this.keyRing.noteReplaced();
    throw lostRepository(this.store, "now contains a different repository", await emptiedHint(this.store, configName));
  }

  /** The same repository and site, reached through another wrapper of the whole store. */
  through(store: Store): Repository {
    return this.#derived(new Repository(store, this.config, this.keyRing, this.site));
  }

  /** The same repository and site, for a dry run or a verification. Its reads record no damage. */
  withoutDamageLog(): Repository {
    const repository = this.through(this.#whole);
    repository.#damageLog = undefined;
    return repository;
  }

  #derived(repository: Repository): Repository {
    if (!this.#damageLog) repository.#damageLog = undefined;
    repository.location = this.location;
    return repository;
  }

  /** The same repository and site, with one more wrapper around the whole store. */
  wrapped(wrap: (store: Store) => Store): Repository {
    return this.through(wrap(this.#whole));
  }

  /** The repository as one site sees it. `target`: see {@link target}. */
  ofSite(site: KnownSite, target?: KnownSite): OfSite {
    const isSameView = target?.number === site.number && target.setAside?.length === site.setAside?.length;
    const other = target && !isSameView ? this.ofSite(target) : undefined;
    return this.#derived(new Repository(this.#whole, this.config, this.keyRing, site, other)) as OfSite;
  }

  get withSetAside(): Repository {
    return this.site?.setAside ? this.ofSite({ ...this.site, setAside: undefined }) : this;
  }

  /** The snapshots that a decision has taken out of the site's history, oldest first. */
  async setAsideSnapshots(): Promise<readonly SnapshotName[]> {
    const spans = this.site?.setAside;
    return spans ? (await this.withSetAside.snapshots()).filter(({ name }) => isSetAside(spans, name)) : [];
  }

  /**
   * Identifies the repository. Unlike the ID, it cannot be copied: it is keyed with the oldest catalogue key, which is
   * secret, is in every key file, and survives rotations.
   */
  get fingerprint(): string {
    const identity = [
      "fingerprint",
      this.config.id,
      this.config.encryption,
      this.keyRing.keys.messages.at(-1)?.recipient,
    ];
    return this.hash.of(Buffer.from(JSON.stringify(identity))).slice(0, 24);
  }

  get witness(): SnapshotWitness {
    const { location, site, store } = this;
    const hasPresent = location !== undefined && site !== undefined && site.ended !== "removed" && !store.asOf;
    // The number of a further site can be used again. The first site has no lasting id until it has a note.
    const key = hasPresent ? [location, this.fingerprint, site.number > 1 ? site.id : ""].join("\n") : undefined;
    return new SnapshotWitness(this, { key, mayRecord: this.#damageLog !== undefined });
  }

  /** False for a key that can only write and list backups. */
  get readsMessages(): boolean {
    return this.keyRing.keys.messages.some(({ identity }) => identity !== undefined);
  }

  /** Oldest first. */
  snapshots({ newest, atLeast }: WantedSnapshots = {}): Promise<readonly SnapshotName[]> {
    return newest ? this.timeline.newest(atLeast) : this.timeline.list();
  }

  async readSnapshot(name: SnapshotName): Promise<Snapshot> {
    const snapshot = await this.readWholeSnapshot(name);
    return this.timeline.expiry.backups.removeFrom(snapshot);
  }

  /** Like `readSnapshot`, but with the entries that have expired. Their packs may be gone. */
  async readWholeSnapshot({ id, name }: SnapshotName): Promise<Snapshot> {
    try {
      return this.timeline.corrections.snapshot(decodeSnapshot(id, await this.readNote(name)));
    } catch (error) {
      if (!isRelightError(error, "REPOSITORY_DAMAGED")) throw error;
      await this.recordDamage({ object: name }, error);
      throw new RelightError("REPOSITORY_DAMAGED", error.message, {
        context: error.context,
        cause: error,
        hint: hintWith`This snapshot cannot be restored. Other snapshots are not affected. To delete it, run: ${suggested`relight forget ${id}`}`,
      });
    }
  }

  /** The JSON in an object of `writeNote`. Throws OBJECT_MISSING, REPOSITORY_DAMAGED. */
  async readNote(name: string): Promise<unknown> {
    const bytes = await this.store.get(name);
    const object = await ObjectReader.open(name, bytes, this.keyRing.keys.catalogue).catch(async (error: unknown) => {
      // After a rotation there is another key file. Without one, the report was copied from another repository.
      const isReport = isRelightError(error, "WRONG_KEY") && name.startsWith("reports/");
      if (!isReport || (await this.keyRing.others()).length > 0) throw error;
      throw new RelightError("REPOSITORY_DAMAGED", `${name} belongs to another repository`, { context: { name } });
    });
    return JSON.parse((await object.read(object.start, bytes.subarray(object.start))).toString("utf8"));
  }

  async writeNote(name: string, content: object): Promise<void> {
    await this.store.put(name, await this.sealNote(name, content));
  }

  /** The bytes that `writeNote` stores. */
  sealNote(name: string, content: object): Promise<Uint8Array> {
    return this.#seal(name, JSON.stringify(content));
  }

  async #seal(name: string, text: string): Promise<Uint8Array> {
    const object = await ObjectWriter.begin(name, await this.#keyFor("catalogue"));
    object.add(await compress(Buffer.from(text)));
    return object.finish();
  }

  /** Whether the site has the marker by now. */
  async hasPerStreamRetention(): Promise<boolean> {
    return this.timeline.expiry.isPerStream || (await this.store.list(perStreamMarker)).length > 0;
  }

  async enablePerStreamRetention(): Promise<void> {
    if (await this.hasPerStreamRetention()) {
      // An intact marker is not JSON. Earlier releases would skip a damaged one.
      const failure: unknown = await this.readNote(perStreamMarker).catch((error: unknown) => error);
      if (!isRelightError(failure, "REPOSITORY_DAMAGED") || !(await tryDelete(this.deleting, perStreamMarker))) return;
    }
    const marker = await this.#seal(perStreamMarker, perStreamMarkerText);
    await this.store.put(perStreamMarker, marker).catch(ignoring("OBJECT_EXISTS"));
  }

  async packs(): Promise<readonly PackObject[]> {
    return groupPacks(await listOwn(this.store, packPrefix));
  }

  /** Makes a run visible, and returns the object's name. All packs of the snapshot must already be durable. */
  async writeSnapshot(snapshot: Snapshot): Promise<string> {
    const name = `snapshots/${snapshot.id}`;
    await this.writeNote(name, encodeSnapshot(snapshot));
    return name;
  }

  recordWriter(): PackWriter {
    return new PackWriter(this.store, () => this.#keyFor("catalogue"));
  }

  messageWriter(): PackWriter {
    return new PackWriter(this.store, () => this.#keyFor("messages"));
  }

  /** The size of a pack without pieces. It is the same for every key, and a little less in the oldest format. */
  async packHeadBytes(): Promise<number> {
    return (await ObjectWriter.begin(packPrefix, this.keyRing.keys.catalogue[0] as KeyPair)).bytes;
  }

  async readRecord(place: PiecePlace): Promise<StreamRecord> {
    if (place.followed) return await this.log.record(place);
    const record = await new IndexPages((page) => this.readPiece(page)).expand(
      decodeRecord(await this.readPiece(place)),
    );
    return this.timeline.corrections.record(place, record);
  }

  /** Records damage. Throws OBJECT_MISSING, REPOSITORY_DAMAGED, WRONG_KEY. */
  async readPiece(place: PiecePlace): Promise<Uint8Array> {
    try {
      return await this.#packs.read(place);
    } catch (error) {
      await this.recordDamage({ object: objectOf(place.pack), piece: place }, error);
      throw error;
    }
  }

  /**
   * Reads a piece whose content is also stored elsewhere, with one range request. Returns undefined if that fails, and
   * records no damage: a prune of an earlier release may have trimmed the piece away.
   */
  async readRedundantPiece(place: PiecePlace): Promise<Uint8Array | undefined> {
    const pieces = await Array.fromAsync(this.#packs.readAll([place])).catch(
      ignoring("OBJECT_MISSING", "REPOSITORY_DAMAGED"),
    );
    return pieces?.[0]?.[1];
  }

  /** Reads many pieces in the given order. It is faster than `readPiece`, and throws the same errors. `isShared`: see {@link PackReader.readAll}. */
  async *readPieces<Place extends PiecePlace>(
    places: readonly Place[],
    { isShared = false } = {},
  ): AsyncIterable<readonly [Place, Uint8Array]> {
    let readCount = 0;
    try {
      for await (const piece of this.#packs.readAll(places, isShared)) {
        readCount++;
        yield piece;
      }
    } catch (error) {
      const failed = places[readCount];
      if (failed) await this.recordDamage({ object: objectOf(failed.pack), piece: failed }, error);
      throw error;
    }
  }

  /** Call it with the error of a read. If that shows damage, the status and the next backup will know. Never throws. */
  async recordDamage(target: ReadTarget, error: unknown): Promise<void> {
    await this.#damageLog?.record(target, error);
  }

  /** Repeats a read that has failed. Throws what that read can throw. */
  async readAgain({ object, piece }: ReadTarget): Promise<unknown> {
    if (piece) return await this.readPiece(piece);
    if (!object.startsWith(logPrefix)) return await this.readNote(object);
    const stored = (await this.store.list(object)).find(({ name }) => name === object);
    return stored && (await readLogIndex(this, stored));
  }

  async #keyFor(content: keyof RepositoryKeys): Promise<KeyPair> {
    const keys = await (content === "messages" ? this.keyRing.forMessages() : this.keyRing.current());
    return keys[content][0] as KeyPair;
  }
}
