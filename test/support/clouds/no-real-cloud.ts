import { fileURLToPath } from "node:url";
import "./only-loopback.ts";

/** Removes the user's cloud credentials from this process and its children, and switches all metadata look-ups off. */
export function useNoRealCloud(): void {
  for (const name of Object.keys(process.env)) {
    if (/^(?:AZURE_|GOOGLE_|GCE_|CLOUDSDK_|STORAGE_EMULATOR_HOST$|(?:https?|all|no)_proxy$)/i.test(name)) {
      delete process.env[name];
    }
  }
  // The one file ignores --import.
  const guard = `--require=${JSON.stringify(fileURLToPath(new URL("only-loopback.ts", import.meta.url)))}`;
  const { NODE_OPTIONS = "" } = process.env;
  Object.assign(process.env, {
    AWS_EC2_METADATA_DISABLED: "true",
    METADATA_SERVER_DETECTION: "none",
    // This leaves out the managed identity, and the users of Azure's tools.
    AZURE_TOKEN_CREDENTIALS: "WorkloadIdentityCredential",
    NODE_OPTIONS: NODE_OPTIONS.includes(guard) ? NODE_OPTIONS : `${NODE_OPTIONS} ${guard}`,
  });
}
