import crypto, { type BinaryLike, type ScryptOptions } from "node:crypto";
import { syncBuiltinESMExports } from "node:module";

type Done = (error: Error | null, key: Buffer) => void;

/**
 * Makes this process run scrypt only once for the same password, salt and cost. Every command derives the key of its
 * repository again, which takes longer than all else that most commands do.
 */
export function rememberDerivedKeys(): void {
  const { scrypt } = crypto;
  const keys = new Map<string, Buffer>();
  const remembering = (password: BinaryLike, salt: BinaryLike, bytes: number, cost: ScryptOptions, done: Done) => {
    const input = JSON.stringify([password, salt, bytes, cost]);
    const known = keys.get(input);
    if (known) return void setImmediate(done, null, Buffer.from(known));
    scrypt(password, salt, bytes, cost, (error, key) => {
      if (!error) keys.set(input, Buffer.from(key));
      done(error, key);
    });
  };
  crypto.scrypt = remembering as typeof scrypt;
  syncBuiltinESMExports();
}
