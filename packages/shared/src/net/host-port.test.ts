/** How addresses are written and read. */
import { describe, expect, it } from 'vitest';
import { formatHostPort, parseHostPort } from './host-port.ts';

describe('addresses', () => {
  it('reads what it writes', () => {
    for (const address of [
      { host: '10.0.0.1', port: 7500 },
      { host: 'node-1.example', port: 1 },
      { host: '::1', port: 65_535 },
    ])
      expect(parseHostPort(formatHostPort(address))).toEqual(address);
    for (const text of ['', 'host', 'host:', ':1', '::1:7', 'host:x']) expect(parseHostPort(text)).toBeNull();
  });
});
