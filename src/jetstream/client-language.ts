/** The `lang` of Relight's logins. It identifies Relight's own requests in audit events, whatever the connection's name. */
export const relightLanguage = "relight";

let loginFields: { readonly lang?: string } = {};

/** Only the command calls this. The requests of a program that uses the library are that program's. */
export function identifyAsRelight(): void {
  loginFields = { lang: relightLanguage };
}

/** The fields to add to a login of the NATS client. */
export const identityFields = (): typeof loginFields => loginFields;
