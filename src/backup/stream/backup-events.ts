import type { Wire } from "../../jetstream/wire/wire.ts";
/** What a backup of one stream reports while it runs. */
export type StreamBackupEvent =
  | {
      readonly kind: "progress";
      readonly stream: string;
      /** Bytes received, compressed. */
      readonly receivedBytes: number;
      /** Decompressed bytes that were verified, and how many are expected, estimated from the size of the stream. */
      readonly decodedBytes: number;
      readonly expectedBytes: number;
      readonly messages: number;
    }
  | { readonly kind: "started"; readonly stream: string; readonly messages: number; readonly bytes: number }
  | {
      readonly kind: "retry";
      readonly stream: string;
      /** The attempt that begins. @minimum 2 */
      readonly attempt: number;
      readonly reason: string;
    };

/** Does work while a connection is being opened. Closes the connection if the work fails. */
export async function whileConnecting<T>(connection: Promise<Wire>, run: () => Promise<T>): Promise<T> {
  // Its error is handled by whoever uses the connection.
  connection.catch(() => {});
  try {
    return await run();
  } catch (error) {
    await connection.then(
      (made) => made.close(),
      () => {},
    );
    throw error;
  }
}
