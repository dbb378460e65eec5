/** The path of a small graph that begins at 0, with even steps. Pure. */
export function trendLine(values: readonly number[], width: number, height: number): string {
  const most = Math.max(1, ...values);
  const step = width / Math.max(1, values.length - 1);
  // Half of a line's width is above and below it.
  const points = values.map((value, index) => {
    return `${(index * step).toFixed(1)} ${(height - 1 - (value / most) * (height - 2)).toFixed(1)}`;
  });
  return `M${points.join("L")}`;
}
