/** Tests the advice for a certificate that expires. */
import { expect, it } from 'vitest';
import { configuredFindings } from './findings.ts';

it('offers to delete an expiring upload, because a replaced one stays stored', () => {
  const dates = { validTo: '2020-02-01T00:00:00.000Z', warnFrom: '2020-01-18T00:00:00.000Z', daysLeft: -1 };
  expect(configuredFindings([{ use: 'listener', name: 'shop', ...dates }])).toMatchObject([
    { summary: expect.stringContaining('or delete it if it is no longer used (flotilla delete certificates)') },
  ]);
});
