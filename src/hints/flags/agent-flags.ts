import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of the setup, the agent and the web page. */
export const agentFlags = {
  slack: { name: "--slack", value: "<url>", help: "send alarms to this webhook of Slack or Mattermost" },
  alertmanager: { name: "--alertmanager", value: "<url>", help: "send alarms to this Alertmanager" },
  webhook: { name: "--webhook", value: "<url>", help: "send alarms to this address, as JSON" },
  alarmCommand: { name: "--alarm-command", value: "<command>", help: "give each alarm to this shell command" },
  heartbeat: { name: "--heartbeat", value: "<url>", help: "call this address after each backup" },
  rpo: { name: "--rpo", value: "<duration>", help: "how much may be lost at most, such as 5s (default: 15m)" },
  retention: {
    name: "--retention",
    value: "<duration>",
    help: "how long to keep daily backups, such as 90d (default: 10y)",
  },
  copyTo: { name: "--copy-to", value: "<place>", help: "keep a second copy of the backups there" },
  webUser: { name: "--web-user", value: "<name>", help: "make a user who may undo and restore in the web UI" },
  testAlarm: { name: "--test-alarm", help: "in a later run, send the test alarm again" },
  listen: { name: "--listen", value: "<address>", default: "127.0.0.1:8421", help: "where the web UI is" },
  signIn: { name: "--sign-in", value: "<file>", help: "let in only the users in this file: see relight web user" },
  certificate: { name: "--certificate", value: "<file>", help: "speak TLS, with this certificate" },
  certificateKey: { name: "--certificate-key", value: "<file>", help: "its key" },
  behindProxy: {
    name: "--behind-proxy",
    value: "<address>",
    help: "the address that people use, if a proxy speaks TLS for the web UI",
  },
} as const satisfies FlagDeclarations;
