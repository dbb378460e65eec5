// Scans deliveries of a consumer, as a server sends them to a client. Source: docs.nats.io, "Client protocol", and
// nats-server server/consumer.go (`replyInfo`):
//   MSG <subject> <sid> <reply> <bytes>\r\n<payload>\r\n
//   HMSG <subject> <sid> <reply> <header bytes> <bytes>\r\n<headers><payload>\r\n
// The reply has one of two forms:
//   $JS.ACK.<stream>.<consumer>.<tries>.<stream sequence>.<consumer sequence>.<time>.<pending>
//   $JS.ACK.<domain>.<account>.<stream>. ... .<pending>.<random token>

/** Number of rows written. */
export let deliveryCount: i32 = 0;
/** Full size of the delivery that is cut off at the end; 0: not known. */
export let deliveryNeed: usize = 0;
/** Messages that the consumer has left after the last row. */
export let deliveryPending: f64 = 0;

const MAX_TOKENS: i32 = 16;
/** Addresses of the reply's tokens. */
const tokens: usize = memory.data(64);

let cursor: usize = 0;

/** The address of the first line feed, or `end`. */
function lineFeed(from: usize, end: usize): usize {
  let at = from;
  for (; at + 16 <= end; at += 16) {
    const found = i8x16.bitmask(i8x16.eq(v128.load(at), i8x16.splat(10)));
    if (found != 0) return at + (ctz(found) as usize);
  }
  while (at < end && load<u8>(at) != 10) at++;
  return at;
}

/** The number at the cursor, which stops behind it. Negative: there is none, or it is too long. */
function digits(): i64 {
  let value: i64 = 0;
  // A local stays in a register, while the cursor would be stored for each byte.
  let at = cursor;
  for (;;) {
    const digit = (load<u8>(at) as u32) - 48;
    if (digit > 9) break;
    value = value * 10 + (digit as i64);
    at++;
  }
  const length = at - cursor;
  cursor = at;
  return length == 0 || length > 19 ? -1 : value;
}

/**
 * Scans complete deliveries, and returns the address after the last one. It stops at anything other than the next
 * delivery of subscription `sid`. `due` is that delivery's number, and `through` is the last wanted message.
 *
 * Columns are as in `scanEntries`. Each subject is moved in front of the headers.
 */
export function scanDeliveries(
  from: usize, end: usize, rows: i32, sid: i32, due: f64, through: f64,
  sequences: usize, times: usize, flags: usize, offsets: usize, names: usize, headers: usize, payloads: usize,
): usize {
  let n: i32 = 0;
  let i = from;
  let next = due as i64;
  const last = through as i64;
  deliveryNeed = 0;
  deliveryPending = 0;
  while (n < rows && i + 8 < end) {
    const verb = load<u32>(i);
    const hasHeaders = verb == 0x47534d48; // "HMSG"
    if (!hasHeaders && verb != 0x2047534d) break; // "MSG "
    const lineEnd = lineFeed(i, end);
    if (lineEnd == end) break;

    const subject = i + (hasHeaders ? 5 : 4);
    cursor = subject;
    while (load<u8>(cursor) > 32) cursor++;
    const name = cursor - subject;
    cursor++;
    if (digits() != (sid as i64)) break;
    cursor++;
    if (load<u64>(cursor) != 0x2e4b43412e534a24) break; // "$JS.ACK."
    let count: i32 = 0;
    store<u32>(tokens, cursor as u32);
    let sizes = cursor;
    for (let byte = load<u8>(sizes++); byte > 32; byte = load<u8>(sizes++)) {
      if (byte == 46 && count < MAX_TOKENS - 1) store<u32>(tokens + (++count << 2), sizes as u32);
    }
    if (count < 8) break;
    cursor = load<u32>(tokens + ((count == 8 ? 5 : 7) << 2));
    const sequence = digits();
    cursor++;
    const delivery = digits();
    cursor++;
    const time = digits();
    cursor++;
    const pending = digits();
    cursor = sizes;
    let header: i64 = 0;
    if (hasHeaders) { header = digits(); cursor++; }
    const total = digits();
    if (sequence < 0 || time < 0 || pending < 0 || header < 0 || total < header || total > 0x7fffffff) break;
    if (cursor + 1 != lineEnd || delivery != next || sequence > last) break;

    const body = lineEnd + 1;
    const after = body + (total as usize) + 2;
    if (after > end) { deliveryNeed = after - i; break; }
    if (load<u16>(after - 2) != 0x0a0d) break;
    const at = body - name;
    memory.copy(at, subject, name);
    store<f64>(sequences + (n << 3), sequence as f64);
    store<i64>(times + (n << 3), time);
    store<u8>(flags + n, header > 0 ? 4 : 0);
    store<u32>(offsets + (n << 2), at as u32);
    store<u32>(names + (n << 2), name as u32);
    store<u32>(headers + (n << 2), header as u32);
    store<u32>(payloads + (n << 2), (total - header) as u32);
    deliveryPending = pending as f64;
    n++;
    next++;
    i = after;
  }
  deliveryCount = n;
  return i;
}
