/** A traffic light. "unknown": it could not be seen, so it may be well or broken. */
export type Light = "green" | "yellow" | "red" | "unknown";

const severity: Readonly<Record<Light, number>> = { green: 0, unknown: 1, yellow: 2, red: 3 };

export function worstLight(lights: readonly Light[]): Light {
  return lights.reduce((worst, light) => (severity[light] > severity[worst] ? light : worst), "green");
}

/** For sorting: the worst comes first. */
export function byLight(a: Light, b: Light): number {
  return severity[b] - severity[a];
}
