export { accountName, accountNameOf } from "../../jetstream/accounts/account-name.ts";
