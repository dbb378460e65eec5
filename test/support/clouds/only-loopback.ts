// Importing this makes every connection to another host fail before it is made, and the process's exit code with it.
// So a cloud's client cannot reach a metadata service or a real cloud, whatever its defaults are.
import { Socket } from "node:net";

const { connect } = Socket.prototype;

Socket.prototype.connect = function (this: Socket, ...given: unknown[]): Socket {
  const [first, second] = given.flat();
  const { host = "localhost" } = (first instanceof Object ? first : { host: second }) as { readonly host?: unknown };
  if (typeof host === "string" && !["127.0.0.1", "localhost", "::1"].includes(host)) {
    process.once("exit", () => {
      process.exitCode = 99;
    });
    throw new Error(`a test must not connect to ${host}`);
  }
  return Reflect.apply(connect, this, given);
};
