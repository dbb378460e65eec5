/** Those of the S3 servers that tests start. */
export const s3Credentials = { AWS_ACCESS_KEY_ID: "relight", AWS_SECRET_ACCESS_KEY: "relight-secret" };

/** Whatever else the S3 client could take its settings from, also files and other hosts. */
const otherSources = [
  ...["AWS_PROFILE", "AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION"],
  ...["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE"],
  ...["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CA_BUNDLE"],
  ...["RELIGHT_S3_ENCRYPTION", "RELIGHT_S3_ADDRESSING"],
];

/** Gives this process the credentials of the test servers, and no others. */
export function useS3Credentials(): void {
  for (const name of otherSources) delete process.env[name];
  // Other variables of a proxy stay, because downloads may need them.
  const direct = process.env.no_proxy || process.env.NO_PROXY || "";
  const hasProxy = Object.keys(process.env).some((name) => /^https?_proxy$/i.test(name));
  if (hasProxy && !direct.includes("127.0.0.1")) process.env.no_proxy = `${direct},127.0.0.1`;
  const nothing = process.platform === "win32" ? "NUL" : "/dev/null";
  Object.assign(process.env, s3Credentials, {
    AWS_CONFIG_FILE: nothing,
    AWS_SHARED_CREDENTIALS_FILE: nothing,
    AWS_EC2_METADATA_DISABLED: "true",
  });
}
