import { RelightError } from "../../src/errors.ts";
import type { StreamConfig, StreamInfo } from "../../src/jetstream/api-types.ts";
import { parseServerVersion } from "../../src/jetstream/server-version.ts";
import type { Session } from "../../src/jetstream/session.ts";

/** A stream "S" as a server reports it. */
export const sketchStream = (
  state: Partial<StreamInfo["state"]> = {},
  config: Partial<StreamConfig> = {},
  fields: Partial<StreamInfo> = {},
): StreamInfo =>
  ({
    config: { name: "S", subjects: ["s"], ...config },
    state: { messages: 0, bytes: 0, first_seq: 0, last_seq: 0, consumer_count: 0, ...state },
    ...fields,
  }) as StreamInfo;

/** Answers the requests that find or delete the stream "S". */
export class SketchServer {
  stream: StreamInfo | undefined;
  /** The name is listed, also if there is no stream. */
  hasStub = false;
  isClustered = false;
  /** Called before each request. It may change the server, or throw. */
  onRequest: (request: "find" | "delete") => void = () => {};
  deletions = 0;

  constructor(fields: Partial<Pick<SketchServer, "stream" | "hasStub" | "isClustered" | "onRequest">> = {}) {
    Object.assign(this, fields);
  }

  get session(): Session {
    const api = {
      connection: { info: this.isClustered ? { cluster: "east" } : {} },
      hostVersion: parseServerVersion("2.15.0"),
      streamNames: async () => (this.stream || this.hasStub ? ["S"] : []),
      findStream: async () => {
        this.onRequest("find");
        return this.stream;
      },
      request: async () => this.stream ?? Promise.reject(new RelightError("STREAM_NOT_FOUND", "stream not found")),
      deleteStream: async () => {
        this.onRequest("delete");
        [this.stream, this.hasStub] = [undefined, false];
        this.deletions++;
      },
    };
    return { api } as unknown as Session;
  }
}
