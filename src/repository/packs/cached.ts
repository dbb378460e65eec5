/** Looks up a key in an LRU cache, and creates the value if it is missing. */
export function cached<Value>(map: Map<string, Value>, key: string, maxSize: number, create: () => Value): Value {
  const value = map.get(key) ?? create();
  map.delete(key);
  map.set(key, value);
  if (map.size > maxSize) map.delete(map.keys().next().value as string);
  return value;
}
