/** Formats access log lines in the `combined` format of nginx. They are ASCII, whatever the client has sent. */
import type { RequestHead } from '../../message/head.ts';

interface CombinedEntry {
  readonly address: string;
  /** It may be incomplete or malformed. Without a valid request line, this is the received text, if there is any. */
  readonly head: RequestHead | string | null;
  /** 0 if the request ended without a response. */
  readonly status: number;
  readonly bodyBytes: number;
}

/** The status that nginx logs if the client leaves before the response. */
const CLIENT_CLOSED = 499;
/** A refused request may have no line end. This is the limit of nginx. */
const REFUSED_LINE_MAX_CHARS = 8_192;
const MONTHS = 'JanFebMarAprMayJunJulAugSepOctNovDec';
const UNSAFE_IN_QUOTES = /[^ -~]|["\\]/g;
/** nginx leaves spaces and brackets in a user name, which lets a client forge the fields after it. */
const UNSAFE_IN_WORD = /[^!-~]|["\\[\]]/g;

export function combinedLine({ address, head, status, bodyBytes }: CombinedEntry): string {
  const request = quoted(head === null ? undefined : requestLine(head));
  const field = (name: string): string | undefined => (typeof head === 'string' ? undefined : head?.field(name));
  const headers = `${quoted(field('referer'))} ${quoted(field('user-agent'))}`;
  const user = userOf(field('authorization'));
  return `${address} - ${user} [${localTime()}] ${request} ${status || CLIENT_CLOSED} ${bodyBytes} ${headers}\n`;
}

/** Returns the line as the client sent it, before any normalization or rewrite. */
function requestLine(head: RequestHead | string): string {
  if (typeof head === 'string') return head.slice(0, REFUSED_LINE_MAX_CHARS).replace(/[\r\n][^]*/, '');
  return `${head.method} ${head.sentTarget} HTTP/${head.version}`;
}

/** Like nginx, logs the name whether or not the password was checked. */
function userOf(authorization: string | undefined): string {
  if (authorization === undefined || !/^basic /i.test(authorization)) return '-';
  const credentials = Buffer.from(authorization.slice('basic '.length), 'base64').toString('latin1');
  const colon = credentials.indexOf(':');
  return colon > 0 ? credentials.slice(0, colon).replace(UNSAFE_IN_WORD, hexEscape) : '-';
}

const quoted = (text = '-'): string => `"${text.replace(UNSAFE_IN_QUOTES, hexEscape)}"`;
const hexEscape = (char: string): string => `\\x${char.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`;
const twoDigits = (value: number): string => String(value).padStart(2, '0');

const cachedTime = { second: 0, text: '' };

function localTime(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second === cachedTime.second) return cachedTime.text;
  const date = new Date(second * 1_000);
  const month = MONTHS.slice(3 * date.getMonth(), 3 * date.getMonth() + 3);
  const time = [date.getHours(), date.getMinutes(), date.getSeconds()].map(twoDigits).join(':');
  const minutes = Math.abs(date.getTimezoneOffset());
  const zone = `${date.getTimezoneOffset() > 0 ? '-' : '+'}${twoDigits(Math.floor(minutes / 60))}${twoDigits(minutes % 60)}`;
  cachedTime.second = second;
  return (cachedTime.text = `${twoDigits(date.getDate())}/${month}/${date.getFullYear()}:${time} ${zone}`);
}
