/** Released documents, routes and stored formats call some of their hints `cure`. */
export type WithCure<Value> = Omit<Value, "hint"> & {
  /** What to do. */
  readonly cure: string;
};

export function withCure<Value extends { readonly hint: string }>({ hint, ...rest }: Value): WithCure<Value> {
  return { ...rest, cure: hint };
}

/** Reads such a value back. */
export function fromCure<Value extends { readonly cure: string }>({
  cure,
  ...rest
}: Value): Omit<Value, "cure"> & { readonly hint: string } {
  return { ...rest, hint: cure };
}
