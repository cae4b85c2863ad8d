/** Tests which versions of Node.js are refused. */
import { expect, it } from 'vitest';
import { nodejsFlaw } from './nodejs-flaws.ts';

it.each(['26.0.0', '26.9.7', '26.10.0', '26.14.9', '26.15.0', '26.15.0-nightly20261201'])(
  'refuses Node.js %s, and names the flaw and a repaired version',
  (version) => expect(nodejsFlaw(version)).toMatch(/CVE-2026-143945.*26\.15\.1/),
);

it.each(['24.15.0', '24.24.1', '26.15.1', '26.15.10', '26.16.0', '26.100.0', '27.0.0'])(
  'accepts Node.js %s',
  (version) => expect(nodejsFlaw(version)).toBeNull(),
);
