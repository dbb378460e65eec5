import type { PutObjectCommandInput } from "@aws-sdk/client-s3";

export type Encryption = Pick<PutObjectCommandInput, "ServerSideEncryption" | "SSEKMSKeyId">;

export const encryptionForms = "AES256, aws:kms, aws:kms:dsse, a KMS key ARN or name, or none";

/** The headers that the setting asks for. Undefined if it has none of the `encryptionForms`. Pure. */
export function encryptionOf(setting: string): Encryption | undefined {
  if (/^none$/i.test(setting)) return {};
  if (/^aes256$/i.test(setting)) return { ServerSideEncryption: "AES256" };
  if (setting === "aws:kms" || setting === "aws:kms:dsse") return { ServerSideEncryption: setting };
  // Servers other than Amazon's take any name for a key, so only the likely slips can be refused.
  const isSlip = /^(?:aes.?\d*|sse.?(?:s3|kms|c)?|kms|aws:.*|true|false|yes|no|on|off)$/i.test(setting);
  return isSlip || !/^[!-~]+$/.test(setting) ? undefined : { ServerSideEncryption: "aws:kms", SSEKMSKeyId: setting };
}
