import type { StoreKind } from "../store-kind.ts";
import type { GcsSettings } from "./gcs-settings.ts";

export const gcsKind: StoreKind<GcsSettings> = {
  scheme: "gs",
  form: "gs://bucket/prefix",
  credentials: "set GOOGLE_APPLICATION_CREDENTIALS",
  secret: /[?&](?:X-Goog-Signature|access_token)=/i,
  options: {
    gsEndpoint: {
      value: "url",
      help: "private or regional Google Cloud Storage endpoint URL",
      targetHelp: "Google Cloud Storage endpoint URL of the destination repository",
      key: {
        example: "https://storage.europe-west3.rep.googleapis.com",
        about: "Private or regional Google Cloud Storage endpoint URL.",
      },
    },
    gsCredentials: {
      value: "file",
      targetHelp:
        "Google Cloud credentials file for the destination repository (default: $GOOGLE_APPLICATION_CREDENTIALS)",
      key: {
        example: "google.json",
        about: "Google Cloud credentials file. Default: Application Default Credentials.",
      },
    },
  },
  async open(address, options) {
    const { gcsStore } = await import("./gcs-store.ts");
    return gcsStore(address, options);
  },
};
