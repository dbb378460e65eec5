repository: retention
retention: { keep_last: 9 }
targets:
  LOGS: { retention: { keep_last: 2 } }
