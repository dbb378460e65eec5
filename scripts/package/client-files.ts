/** These packages are large, so each is a bundle of its own, which is loaded only for the addresses of its store. */
export const cloudClients = [
  "@aws-sdk/client-s3",
  "@azure/core-rest-pipeline",
  "@azure/identity",
  "@azure/storage-blob",
  "@google-cloud/storage",
];

/** Where the npm package and the one file have those bundles, below dist/. */
export const clientsDirectory = "clients";

export const clientFile = (name: string): string => `${name.replace("@", "").replaceAll("/", "-")}.cjs`;
