/** The library exports this, so it imports no types of the cloud's client. */
export interface GcsSettings {
  /** The URL of Google Cloud Storage, if it is a private or regional one. */
  readonly gsEndpoint?: string | undefined;
  /** A file with Google credentials, as JSON. Default: the application default credentials. */
  readonly gsCredentials?: string | undefined;
}
