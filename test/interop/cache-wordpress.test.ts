/** Checks what readers and editors of a real WordPress get from the cache, and from Varnish with its built-in rules. */
import { once } from 'node:events';
import { type IncomingMessage, request, type RequestOptions } from 'node:http';
import { type AddressInfo, connect, createServer } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { Edge } from './edge.ts';
import { BLOG_HOST, canRunWordPress, WordPress } from './wordpress.ts';

const PASSWORD = 'a long password for Ann';
const ADMIN_BAR = 'id="wpadminbar"';

/** Sends a GET, or a POST if there is a form. */
async function visit(front: RequestOptions, path: string, cookie = '', form?: Record<string, string>) {
  const headers = {
    host: BLOG_HOST,
    ...(cookie !== '' && { cookie }),
    ...(form && { 'content-type': 'application/x-www-form-urlencoded' }),
  };
  const sent = request({ ...front, path, method: form === undefined ? 'GET' : 'POST', headers, agent: false });
  sent.end(form && new URLSearchParams(form).toString());
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const { 'cache-status': status = '', 'x-varnish': ids = '', 'set-cookie': cookies = [] } = response.headers;
  return {
    status: response.statusCode,
    body: await text(response),
    cookie: cookies.map((line) => line.split(';')[0]).join('; '),
    // For a hit, Varnish also names the request that has filled its cache.
    isHit: status.includes('; hit') || ids.includes(' '),
  };
}

describe.skipIf(!canRunWordPress())('WordPress', () => {
  let blog: WordPress;
  let edge: Edge;
  let fronts: Record<'Flotilla' | 'Varnish', RequestOptions>;
  let editor: string;
  const relay = createServer((client) => {
    const server = connect(blog.socketOf('web'));
    for (const socket of [client, server]) socket.on('error', () => client.destroy());
    client.pipe(server).pipe(client);
  });

  beforeAll(async () => {
    blog = new WordPress();
    await blog.start();
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const filters = [{ type: 'cache', ignoreCookies: ['_ga'], ignoreQuery: ['utm_*'] }];
    edge = await Edge.start({
      listeners: { web: { protocol: 'http', filters } },
      pools: { blog: { ports: [(relay.address() as AddressInfo).port] } },
    });
    fronts = {
      Flotilla: { host: '127.0.0.1', port: edge.port('web') },
      Varnish: { socketPath: blog.socketOf('varnish') },
    };
    const installed = await visit(fronts.Flotilla, '/wp-admin/install.php?step=2', '', {
      weblog_title: 'News',
      user_name: 'ann',
      admin_email: 'ann@blog.test',
      admin_password: PASSWORD,
      admin_password2: PASSWORD,
    });
    if (!installed.body.includes('Success!')) throw new Error(`WordPress was not installed: ${installed.body}`);
    editor = (await visit(fronts.Flotilla, '/wp-login.php', '', { log: 'ann', pwd: PASSWORD })).cookie;
  });
  afterAll(async () => {
    await edge?.[Symbol.asyncDispose]();
    relay.close();
    await blog?.[Symbol.asyncDispose]();
  });

  it.each(['Flotilla', 'Varnish'] as const)('%s gives readers the stored page, and an editor her own', async (name) => {
    const pages = [];
    for (const cookie of [editor, '', editor, '']) pages.push(await visit(fronts[name], '/?page_id=2', cookie));
    expect(pages.map(({ status, body, isHit }) => [status, body.includes(ADMIN_BAR), isHit])).toEqual([
      [200, true, false],
      [200, false, false],
      [200, true, false],
      [200, false, true],
    ]);
  });

  it('shares a post among the readers of a campaign, and purges only that post', async () => {
    const read = (path: string) => visit(fronts.Flotilla, path, '_ga=1');
    await read('/');
    expect((await read('/?p=1&utm_source=spring-sale')).body).not.toContain('spring-sale');
    await blog.sql("update wp_posts set post_title = 'Corrected' where id = 1");
    expect(await read('/?utm_source=feed&p=1')).toMatchObject({ isHit: true });
    await edge.node.must('purge', `${BLOG_HOST}/?p=1&utm_medium=mail`);
    expect((await read('/?p=1')).body).toContain('Corrected');
    expect(await read('/')).toMatchObject({ isHit: true, body: expect.not.stringContaining('Corrected') });
  });

  it('gives an editor the stored page while the database is down, unlike Varnish', async () => {
    for (const front of Object.values(fronts)) await visit(front, '/?cat=1');
    await blog.stopDatabase();
    onTestFinished(() => blog.startDatabase());
    const page = await visit(fronts.Flotilla, '/?cat=1', editor);
    expect([page.status, page.body.includes(ADMIN_BAR)]).toEqual([200, false]);
    expect((await visit(fronts.Varnish, '/?cat=1', editor)).status).toBe(500);
    expect((await visit(fronts.Flotilla, '/wp-admin/', editor)).status).toBe(500);
  });
});
