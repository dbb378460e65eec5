/** For a stream that exists but does not respond. The cluster's diagnosis knows which recovery fits. */
export const offlineStreamHint =
  "Start the stream's servers. If they are permanently lost, see the recovery steps with: relight cluster status";
