import { syncBuiltinESMExports } from "node:module";

/** Makes a function of `fs` or `fs.promises` throw EIO for some paths, until the result is disposed. */
export function failFileSystem(module: object, method: string, shouldFail: (path: string) => boolean): Disposable {
  const original = Reflect.get(module, method);
  const install = (implementation: unknown): void => {
    Reflect.set(module, method, implementation);
    syncBuiltinESMExports();
  };
  install((path: unknown, ...rest: unknown[]) => {
    if (!shouldFail(String(path))) return original(path, ...rest);
    const error = Object.assign(new Error("input/output error"), { code: "EIO" });
    if (method.endsWith("Sync")) throw error;
    return Promise.reject(error);
  });
  return { [Symbol.dispose]: () => install(original) };
}
