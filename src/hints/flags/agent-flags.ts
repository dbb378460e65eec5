import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of the setup, the agent and the web page. */
export const agentFlags = {
  slack: { name: "--slack", value: "<url>", help: "send alarms to this Slack or Mattermost webhook" },
  alertmanager: { name: "--alertmanager", value: "<url>", help: "send alarms to this Alertmanager" },
  webhook: { name: "--webhook", value: "<url>", help: "send alarms to this URL as JSON" },
  alarmCommand: { name: "--alarm-command", value: "<command>", help: "run this shell command for each alarm" },
  heartbeat: { name: "--heartbeat", value: "<url>", help: "request this URL after each successful backup" },
  rpo: { name: "--rpo", value: "<duration>", help: "recovery point objective, e.g. 5s (default: 15m)" },
  retention: {
    name: "--retention",
    value: "<duration>",
    help: "how long to keep daily backups, e.g. 90d (default: 10y)",
  },
  copyTo: { name: "--copy-to", value: "<location>", help: "keep an off-site copy in this repository" },
  webUser: { name: "--web-user", value: "<name>", help: "create a web UI user with permission to undo and restore" },
  testAlarm: { name: "--test-alarm", help: "send the test alarm again" },
  validate: { name: "--validate", help: "only validate the configuration file, without connecting to anything" },
  listen: { name: "--listen", value: "<address>", default: "127.0.0.1:8421", help: "listen address of the web UI" },
  tokenFile: {
    name: "--token-file",
    value: "<file>",
    help: "file with the web UI's token (default: ~/.local/state/relight/web-token)",
  },
  signIn: {
    name: "--users-file",
    value: "<file>",
    help: "require sign-in as a user from this file (see relight web user)",
  },
  certificate: { name: "--certificate", value: "<file>", help: "TLS certificate for the web UI" },
  certificateKey: { name: "--certificate-key", value: "<file>", help: "TLS private key for the web UI" },
  behindProxy: {
    name: "--public-url",
    value: "<url>",
    help: "public URL of the web UI when a reverse proxy terminates TLS",
  },
} as const satisfies FlagDeclarations;
