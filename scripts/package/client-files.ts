/** Each is loaded only for the addresses of its store. */
export const cloudClients = [
  "@aws-sdk/client-s3",
  "@azure/core-rest-pipeline",
  "@azure/identity",
  "@azure/storage-blob",
  "@google-cloud/storage",
];

/** Each is a bundle of its own, so that a command does not read packages that it never uses. */
export const largePackages = [...cloudClients, "@peculiar/x509"];

/** Where the npm package and the one file have those bundles, below dist/. */
export const clientsDirectory = "clients";

export const clientFile = (name: string): string => `${name.replace("@", "").replaceAll("/", "-")}.cjs`;
