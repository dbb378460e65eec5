/** The worker that writes the backups of small streams, so that the main thread never waits for the disk. */
import { parentPort } from "node:worker_threads";
import { type PlaceOptions, placeDirectories, type SmallDirectory } from "../../system/files/place-directories.ts";

export interface PlaceOrder {
  readonly parent: string;
  readonly directories: readonly SmallDirectory[];
  readonly options: PlaceOptions;
}

/** Names of the streams that were written. */
export type PlaceAnswer = readonly string[];

parentPort?.on("message", ({ parent, directories, options }: PlaceOrder) => {
  placeDirectories(parent, directories, options)
    .catch((): PlaceAnswer => [])
    .then((placed: PlaceAnswer) => parentPort?.postMessage(placed));
});
