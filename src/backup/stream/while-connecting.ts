import type { Wire } from "../../jetstream/wire/wire.ts";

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
