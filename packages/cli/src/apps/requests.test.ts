/** Tests the commands for apps against a node that is too old for them. */
import { expect, it } from 'vitest';
import { runInThread } from '../testing/index.ts';
import { serve } from '../testing/stub-api.ts';

it.for(['apps', 'get app shop', 'delete app shop', 'rollback --app shop', 'maintenance --app shop'])(
  'advises an upgrade if `%s` meets a node without apps',
  async (command) => {
    const server = await serve(({ url }, response) => {
      if (url === '/live') return void response.end('{"live":true}');
      response.writeHead(404).end(JSON.stringify({ error: { code: 'NOT_FOUND', message: 'no such route' } }));
    });
    const result = await runInThread({ args: [...command.split(' '), '--server', server], env: {} });
    expect(result).toMatchObject({ code: 1, stderr: expect.stringContaining('upgrade all nodes first') });
  },
);
