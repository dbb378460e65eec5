import { type BucketConfig, type BucketObject, bucketKind, ObjectList } from "./bucket-content.ts";

/** The most objects that are named. */
const most = 10;

/** A list to which the messages of an object store are added; undefined for other streams. */
export const objectListFor = (config: BucketConfig | undefined): ObjectList | undefined =>
  config && bucketKind(config) === "objects" ? new ObjectList(config) : undefined;

/** Warnings about objects that a client would see but could not read. Pure. */
export function brokenObjectWarnings(objects: readonly BucketObject[] = []): readonly string[] {
  // Chunks without a description are an upload that had not ended. No client sees them.
  const broken = objects.filter(({ problem, sequence }) => problem !== undefined && sequence > 0);
  const named = broken.slice(0, most).map(({ name, problem }) => `object "${name}" is not whole: ${problem}`);
  return broken.length > most ? [...named, `the same is true of ${broken.length - most} more`] : named;
}
