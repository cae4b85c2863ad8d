/** Tests which tokens a deployment sends to the advertised addresses of other members. */
import { expect, it } from 'vitest';
import { apiCommand, apiContext } from '../../../command-base/index.ts';
import { serve } from '../../../testing/stub-api.ts';
import { addSpareServers } from './spare-servers.ts';

it.each([
  ["withholds the token of the container's node from", [], undefined],
  ['sends the token of the caller to', ['--token', 'given'], 'Bearer given'],
])('%s a member without TLS', async (_, args, expected) => {
  const received: (string | undefined)[] = [];
  const api = await serve(({ url, headers }, response) => {
    if (url === '/live') return void response.end('{"live":true}');
    received.push(headers.authorization);
    response.writeHead(401).end();
  });
  const node = { server: new URL('http://127.0.0.1:7400'), caFile: undefined, tokens: () => ['local'] };
  const context = apiContext(apiCommand('deploy', '').parse(args, { from: 'user' }), () => node);
  await addSpareServers(context, [{ api, alive: true, witness: false, incarnation: 'one' }]);
  expect(received).toEqual([expected]);
});
