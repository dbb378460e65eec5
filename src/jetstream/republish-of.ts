import type { StreamConfig } from "./api-types.ts";

export interface Republish {
  readonly src?: string;
  readonly dest?: string;
  readonly headers_only?: boolean;
}

/** Empty for a stream that republishes nothing. Pure. */
export const republishOf = ({ republish }: StreamConfig): Republish => (republish ?? {}) as Republish;
