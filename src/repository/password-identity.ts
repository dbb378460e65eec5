import { createDecipheriv, scrypt } from "node:crypto";
import { promisify } from "node:util";
import type { Identity } from "age-encryption";

const derive = promisify<string, Buffer, number, object, Buffer>(scrypt);
/** A higher scrypt cost would take unreasonably long. */
const mostRounds = 22;

/**
 * Opens an age file with a password. It uses Node's scrypt, which is several times faster than the age library's, and
 * starts at once in another thread. `header` is the beginning of the file.
 * Source: the age format, "The scrypt recipient type" (c2sp.org/age).
 */
export function passwordIdentity(password: string, header: string): Identity {
  const [line, salt = "", factor = ""] = /(?<=\n-> )scrypt (\S+) ([1-9]\d?)(?=\n)/.exec(header) ?? [];
  const salted = Buffer.concat([Buffer.from("age-encryption.org/v1/scrypt"), Buffer.from(salt, "base64")]);
  const rounds = 2 ** Number(factor);
  const isUsable = line !== undefined && Number(factor) <= mostRounds;
  const deriving = isUsable && derive(password, salted, 32, { N: rounds, r: 8, p: 1, maxmem: 256 * 8 * rounds });
  // The error is thrown later, when the key is awaited.
  if (deriving) deriving.catch(() => {});
  return {
    async unwrapFileKey(stanzas) {
      const [stanza] = stanzas;
      if (!deriving || stanza === undefined || stanzas.length > 1 || stanza.args.join(" ") !== line) return null;
      const opening = createDecipheriv("chacha20-poly1305", await deriving, Buffer.alloc(12), { authTagLength: 16 });
      opening.setAuthTag(stanza.body.subarray(-16));
      const fileKey = opening.update(stanza.body.subarray(0, -16));
      try {
        opening.final();
        return fileKey;
      } catch {
        return null;
      }
    },
  };
}
