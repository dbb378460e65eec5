export const azureAccount = { name: "relight", key: Buffer.from("a dummy key of the tests").toString("base64") };

export const connectionString = (origin: string, credential = `AccountKey=${azureAccount.key}`): string =>
  `AccountName=${azureAccount.name};${credential};BlobEndpoint=${origin}/${azureAccount.name}`;
