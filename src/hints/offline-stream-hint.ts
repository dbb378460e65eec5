/** For a stream that exists but does not respond. The cluster's diagnosis knows which recovery fits. */
export const offlineStreamHint =
  "Start the stream's servers. If they are permanently lost, get the recovery command from: relight cluster status";
