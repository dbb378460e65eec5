/** The last of RFC 3339 times in UTC; "" without any. */
export function newestTime(times: Iterable<string>): string {
  let newest = "";
  for (const time of times) if (time > newest) newest = time;
  return newest;
}
