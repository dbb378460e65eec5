/** The library exports this, so it imports no types of the cloud's client. */
export interface AzureSettings {
  /** The name of the Azure storage account. Default: $AZURE_STORAGE_ACCOUNT. */
  readonly azureAccount?: string | undefined;
  /** A file with an Azure connection string or a SAS URL. Default: the text in $AZURE_STORAGE_CONNECTION_STRING. */
  readonly azureCredentials?: string | undefined;
}
