const powers: Readonly<Record<string, number>> = { "": 0, k: 1, m: 2, g: 3, t: 4 };

/** The bytes of "131072", "128K", "128KB", "128Ki" or "128KiB". All units are binary. Undefined for other text. */
export function sizeIn(text: string): number | undefined {
  const [, number, unit = ""] = /^\s*(\d+(?:\.\d+)?)\s*(?:([kmgt])i?)?b?\s*$/i.exec(text) ?? [];
  const size = Math.round(Number(number) * 1024 ** (powers[unit.toLowerCase()] ?? 0));
  return Number.isSafeInteger(size) && size > 0 ? size : undefined;
}
