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
      help: "URL of a private or regional endpoint of Google Cloud Storage",
      targetHelp: "its endpoint of Google Cloud Storage",
      key: {
        example: "https://storage.europe-west3.rep.googleapis.com",
        about: "A private or regional endpoint of Google Cloud Storage.",
      },
    },
    gsCredentials: {
      value: "file",
      targetHelp: "file with its Google credentials (default: $GOOGLE_APPLICATION_CREDENTIALS)",
      key: { example: "google.json", about: "File with Google credentials; default: the application default ones." },
    },
  },
  async open(address, options) {
    const { gcsStore } = await import("./gcs-store.ts");
    return gcsStore(address, options);
  },
};
