/** One replica's answer to a request. */
export interface Fetched {
  readonly sequences: number[];
  /** See {@link messageDigest}. */
  readonly digests: number[];
  readonly bytes: number;
  /**
   * How the answer ended. `full`: the batch is complete, or no more fits. `empty`: the server has nothing more to
   * deliver, though there may be more in its store. `large`: the next message alone exceeds the limit. `gone`: nobody
   * answers. `silent`: nothing arrived for too long.
   */
  readonly end: "full" | "empty" | "large" | "gone" | "silent";
}
