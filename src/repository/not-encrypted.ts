import { RelightError } from "../errors.ts";
import type { Store } from "./store/store.ts";

/**
 * For whoever gives a key and is about to store messages in an unencrypted repository. Anybody who can write to the
 * store could have put that one in the place of an encrypted one.
 */
export const notEncrypted = ({ address }: Pick<Store, "address">): RelightError =>
  new RelightError(
    "NOT_ENCRYPTED",
    `a password or key was specified, but repository ${address} is not encrypted; refusing to write unencrypted data`,
    {
      context: { repository: address },
    },
  );

interface KeySettings {
  readonly passwordFile?: string | undefined;
  readonly passwordCommand?: string | undefined;
  readonly identity?: readonly string[] | undefined;
}

/** Whether flags or the agent's file give a key. Variables do not count. Pure. */
export const namesKey = ({ passwordFile, passwordCommand, identity }: KeySettings): boolean =>
  Boolean(passwordFile || passwordCommand || identity?.length);
