import { randomBytes } from "node:crypto";
import { createReadStream } from "node:fs";
import { readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { SpoolFile } from "../../system/files/spool-file.ts";
import { StagedDirectory } from "../../system/files/staged-directory.ts";
import type { KeyRing } from "../keys/key-ring.ts";
import { compress } from "../packs/compress.ts";
import type { KeyPair } from "../packs/keys.ts";
import { ObjectReader, ObjectWriter } from "../packs/sealed-object.ts";
import type { Store } from "../store/store.ts";

interface KeyedStore {
  readonly store: Store;
  readonly keyRing: KeyRing;
}

/**
 * The files of a directory that belongs to a report, each with the objects that hold it. They contain messages, so a
 * write-only key does not open them.
 */
export type Attachment = readonly { readonly file: string; readonly objects: readonly string[] }[];

const partBytes = 8 * 1024 * 1024;

/** Stores the files of a directory. Throws the store's errors. */
export async function writeAttachment({ store, keyRing }: KeyedStore, directory: string): Promise<Attachment> {
  const attachment: Attachment[number][] = [];
  for (const file of await readdir(directory)) {
    const objects: string[] = [];
    for await (const part of createReadStream(join(directory, file), { highWaterMark: partBytes })) {
      const name = `attachments/${randomBytes(16).toString("hex")}`;
      const object = await ObjectWriter.begin(name, (await keyRing.forMessages()).messages[0] as KeyPair);
      object.add(await compress(part as Buffer));
      await store.put(name, object.finish());
      objects.push(name);
    }
    attachment.push({ file, objects });
  }
  return attachment;
}

/** Writes the files into a new directory. Throws OBJECT_MISSING, REPOSITORY_DAMAGED, WRONG_KEY, FILE_SYSTEM. */
export async function readAttachment(
  { store, keyRing }: KeyedStore,
  attachment: Attachment,
  directory: string,
): Promise<void> {
  await using staged = await StagedDirectory.create(directory, { replace: false, isReplaceable: () => false });
  for (const { file, objects } of attachment) {
    await using target = await SpoolFile.create(join(staged.path, basename(file)));
    for (const name of objects) {
      const bytes = await store.get(name);
      const object = await ObjectReader.open(name, bytes, keyRing.keys.messages);
      await target.write(await object.read(object.start, bytes.subarray(object.start)));
    }
    await target.finish();
  }
  await staged.commit();
}
