import type { WantedValue } from "../../archive/read/stored-value.ts";
import type { SelectFlags } from "./edit-options.ts";

export interface MessageFlags extends SelectFlags {
  readonly limit?: number;
  readonly messages?: boolean;
  readonly base64?: boolean;
}

/** A number is a sequence, unless the flag --key says that it is a name. */
export const wantedValue = (text: string, { key = false }: { readonly key?: boolean }): WantedValue =>
  !key && /^[1-9]\d{0,15}$/.test(text) ? { sequence: Number(text) } : { name: text };
