import type { StoreKind } from "../store-kind.ts";
import type { AzureSettings } from "./azure-settings.ts";

export const azureKind: StoreKind<AzureSettings> = {
  scheme: "azure",
  form: "azure://container/prefix",
  credentials: "set AZURE_STORAGE_CONNECTION_STRING, or AZURE_STORAGE_ACCOUNT and AZURE_STORAGE_SAS_TOKEN",
  secret: /[?&]sig=|\b(?:AccountKey|SharedAccessSignature)=/i,
  options: {
    azureAccount: {
      value: "name",
      help: "Azure storage account (default: $AZURE_STORAGE_ACCOUNT)",
      targetHelp: "Azure storage account of the destination repository",
      key: { example: "natsbackups", about: "Azure storage account. Default: $AZURE_STORAGE_ACCOUNT." },
    },
    azureCredentials: {
      value: "file",
      targetHelp: "file containing the Azure connection string or SAS URL of the destination repository",
      key: { example: "azure.txt", about: "File containing an Azure connection string or SAS URL." },
    },
  },
  async open(address, options) {
    const { azureStore } = await import("./azure-store.ts");
    return azureStore(address, options);
  },
};
