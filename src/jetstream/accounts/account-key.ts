/** The public key of an account, or the id of a post-quantum one, which has 60, 85 or 111 letters. */
export const accountKey = /A(?:PQ[235][QR][A-Z2-7]{55,106}|[A-Z2-7]{55})/;

const whole = new RegExp(`^${accountKey.source}$`);

export const isAccountKey = (text: string): boolean => whole.test(text);
