import assert from "node:assert/strict";
import { isRelightError } from "../../../src/errors.ts";
import { openRepository } from "../../../src/library/index.ts";

/** The texts of each stream. */
export type Content = Readonly<Record<string, readonly string[]>>;

export const storyStreams = ["ORDERS", "EVENTS"] as const;

/** What a snapshot, or `latest` of a site, has. A stream that had vanished is empty. */
export async function contentOf(address: string, at: string, site?: string): Promise<Content> {
  return await contentIn(await openRepository(address, { site }), at);
}

async function contentIn(repository: Awaited<ReturnType<typeof openRepository>>, at: string): Promise<Content> {
  const present = (await repository.streams(at)).filter(({ vanishedAt }) => vanishedAt === null);
  const content: Record<string, readonly string[]> = Object.fromEntries(storyStreams.map((stream) => [stream, []]));
  for (const { stream } of present.filter((one) => one.stream in content)) {
    const messages = await Array.fromAsync(repository.readMessages(stream, { at }));
    content[stream] = messages.map(({ payload }) => new TextDecoder().decode(payload));
  }
  return content;
}

/** Remembers every snapshot that a repository has had, and finds those that have changed or are gone. */
export class StoredSnapshots {
  readonly address: string;
  readonly contents = new Map<string, Content>();

  constructor(address: string) {
    this.address = address;
  }

  /** Fails unless each known snapshot is listed and has its messages. It learns the new ones. */
  async check(): Promise<void> {
    const repository = await openRepository(this.address);
    const listed = new Set((await repository.snapshots()).map(({ id }) => id));
    for (const id of new Set([...this.contents.keys(), ...listed])) {
      assert.ok(listed.has(id), `snapshot ${id} is no longer listed in ${this.address}`);
      const content = await contentIn(repository, id).catch((error: unknown) => {
        throw isRelightError(error) ? new Error(`snapshot ${id} of ${this.address}: ${error.message}`) : error;
      });
      assert.deepEqual(content, this.contents.get(id) ?? content, `snapshot ${id} of ${this.address} has changed`);
      this.contents.set(id, content);
    }
  }
}
