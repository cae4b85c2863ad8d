/**
 * Parses the keys that encrypt private keys at rest. Each is 32 bytes in base64 or hex. They are separated by newlines
 * or commas, newest first.
 */
import type { SettingKey } from './definitions.ts';
import type { Reader } from './reader.ts';

const KEY_BYTES = 32;
const HEX = /^[0-9a-fA-F]{64}$/;
const BASE64 = /^[A-Za-z0-9+/_-]{43}=?$/;

export function readKeys(reader: Reader): string[] {
  const keys: string[] = [];
  const read = (key: SettingKey, text: string | null): void => {
    const items = (text ?? '').split(/[\n,]/).map((item) => item.trim());
    for (const [at, item] of items.filter((line) => line !== '' && !line.startsWith('#')).entries()) {
      const bytes = HEX.test(item) ? Buffer.from(item, 'hex') : Buffer.from(BASE64.test(item) ? item : '', 'base64');
      // Never include the key in the error message.
      if (bytes.length === KEY_BYTES) keys.push(bytes.toString('hex'));
      else
        reader.report(key, `key ${at + 1} is not 32 bytes as base64 or hex; create one with: flotilla certs key FILE`);
    }
  };
  read('key', reader.text('key'));
  read('keyFile', reader.file('keyFile'));
  return keys;
}
