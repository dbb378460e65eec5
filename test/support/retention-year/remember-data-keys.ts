import { buffer } from "node:stream/consumers";
import { Decrypter } from "age-encryption";

type Decrypt = (this: Decrypter, file: unknown, ...rest: unknown[]) => Promise<unknown>;

const streamOf = (bytes: Uint8Array): ReadableStream<Uint8Array> =>
  new ReadableStream({
    start(controller) {
      controller.enqueue(bytes);
      controller.close();
    },
  });

/**
 * Makes an earlier release unwrap each object's data key only once, until the result is disposed of. That takes 3 ms, and each
 * simulated day reads every snapshot several times.
 */
export function rememberDataKeys(): Disposable {
  const prototype = Decrypter.prototype as unknown as { decrypt: Decrypt };
  const { decrypt } = prototype;
  const dataKeys = new Map<string, Uint8Array>();
  prototype.decrypt = async function (file, ...rest) {
    if (!(file instanceof ReadableStream)) return await decrypt.call(this, file, ...rest);
    const wrapped = (await buffer(file)).toString("latin1");
    const dataKey = dataKeys.get(wrapped) ?? ((await decrypt.call(this, Buffer.from(wrapped, "latin1"))) as Uint8Array);
    dataKeys.set(wrapped, dataKey);
    return streamOf(Uint8Array.from(dataKey));
  };
  return { [Symbol.dispose]: () => void Object.assign(prototype, { decrypt }) };
}
