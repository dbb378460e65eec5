import { nameless, type Probe } from "../state/cluster-state.ts";
import type { ObservedStream } from "../state/observed-stream.ts";

/**
 * A stream's name for a suggested command. The account is omitted if it is the connected user's, or if its name is
 * unknown. Pure.
 */
export const nameForCommand = ({ account, name }: ObservedStream, { sight }: Probe): string =>
  account === sight.account || account === nameless ? name : `${account}/${name}`;
