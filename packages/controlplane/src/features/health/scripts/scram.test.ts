/** Tests what the SCRAM client refuses. The recipe for PostgreSQL tests logins at a real server. */
import { expect, it } from 'vitest';
import { ScramClient } from './scram.ts';

it('responds to only one challenge, which must have its nonce and a bounded cost', () => {
  const client = new ScramClient('secret');
  const challenge = (count: number): string => `${client.first.split(',').at(-1)}x,s=c2FsdA==,i=${count}`;
  for (const invalid of ['', 'r=other,s=c2FsdA==,i=1', challenge(0), challenge(100_000)])
    expect(client.respond(invalid), invalid).toBeNull();
  expect(client.respond(challenge(1))).toMatch(/^c=biws,r=.+x,p=.{44}$/);
  expect(client.respond(challenge(1))).toBeNull();
  expect(client.verifies('v=AAAA')).toBe(false);
});
