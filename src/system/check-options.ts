import { RelightError } from "../errors.ts";
import { nearestName } from "../text/nearest-name.ts";

export interface OptionType {
  /** "a whole number". */
  readonly description: string;
  readonly fits: (value: unknown) => boolean;
}

/** Has every key of `Options`, so that the compiler asks for the type of a new option. */
export type OptionTypes<Options> = { readonly [Key in keyof Options]-?: OptionType };

const isNumber = (value: unknown): value is number => typeof value === "number" && value >= 0;

export const optionType = {
  any: { description: "anything", fits: () => true },
  boolean: { description: "true or false", fits: (value) => typeof value === "boolean" },
  count: {
    description: "a non-negative integer",
    fits: (value) => isNumber(value) && Math.floor(value) === value,
  },
  milliseconds: { description: "a non-negative number of milliseconds", fits: isNumber },
  strings: {
    description: "an array of strings",
    fits: (value) => Array.isArray(value) && value.every((one) => typeof one === "string"),
  },
} as const satisfies Record<string, OptionType>;

/**
 * Checks options that a program has passed. A misspelt option would count as left out, which can mean "all streams" or
 * "keep nothing". `subject`: "the policy". Throws USAGE, which never quotes a value.
 */
export function checkOptions<Options>(subject: string, given: Options, types: OptionTypes<Options>): void {
  if (typeof given !== "object" || given === null || Array.isArray(given)) {
    throw new RelightError("USAGE", `${subject} must be an object`, { hint: knownKeys(types) });
  }
  for (const [key, value] of Object.entries(given)) {
    if (!Object.hasOwn(types, key)) {
      const meant = nearestName(key, Object.keys(types));
      const message = `unknown key "${key}" in ${subject}${meant ? `; did you mean "${meant}"?` : ""}`;
      throw new RelightError("USAGE", message, { hint: knownKeys(types) });
    }
    const { fits, description } = types[key as keyof Options];
    if (value !== undefined && value !== null && !fits(value)) {
      throw new RelightError("USAGE", `"${key}" in ${subject} must be ${description}`, {
        hint: "Correct the value and try again. No changes were made.",
      });
    }
  }
}

const knownKeys = (types: object): string => `Valid keys: ${Object.keys(types).join(", ")}.`;
