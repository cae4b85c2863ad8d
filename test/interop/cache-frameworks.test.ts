/** Checks that the cache gives no visitor another's page, with the headers that Next.js, Express and Django really send. */
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Edge, shareNode } from './edge.ts';
import {
  type Application,
  hasNodeFrameworks,
  startDjango,
  startExpress,
  startNext,
} from './frameworks/applications.ts';
import { has, hasPython, Scratch } from './tools.ts';

type Headers = Readonly<Record<string, string>>;

const SESSION = { cookie: 'session=ann' };
const TOKEN = { authorization: 'Bearer ann' };

shareNode();

/** An application behind a node with a cache. */
class Site {
  readonly #application: Application;
  readonly #edge: Edge;
  readonly #scratch: Scratch;

  private constructor(application: Application, edge: Edge, scratch: Scratch) {
    this.#application = application;
    this.#edge = edge;
    this.#scratch = scratch;
  }

  static async start(startApplication: (scratch: Scratch) => Promise<Application>, cache: object = {}): Promise<Site> {
    const scratch = new Scratch();
    const application = await startApplication(scratch);
    const edge = await Edge.start({
      listeners: { web: { protocol: 'http', filters: [{ type: 'cache', ...cache }] } },
      // The pool is part of the key, so a new name keeps the pages of earlier sites away.
      pools: { [`app-${application.port}`]: { ports: [application.port] } },
    });
    return new Site(application, edge, scratch);
  }

  /** Sends a GET, or a POST if there is a form. */
  async visit(path: string, headers: Headers = {}, form?: Headers) {
    const sent = request({
      host: '127.0.0.1',
      port: this.#edge.port('web'),
      path,
      method: form === undefined ? 'GET' : 'POST',
      headers: { ...headers, ...(form && { 'content-type': 'application/x-www-form-urlencoded' }) },
      agent: false,
    }).end(form && new URLSearchParams(form).toString());
    const [response] = (await once(sent, 'response')) as [IncomingMessage];
    const cookie = (response.headers['set-cookie'] ?? []).map((line) => line.split(';')[0]).join('; ');
    const cache = String(response.headers['cache-status']);
    return { status: response.statusCode, headers: response.headers, cookie, cache, body: await text(response) };
  }

  stopApplication(): Promise<void> {
    return this.#application.server.end();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#edge[Symbol.asyncDispose]();
    await this.stopApplication();
    this.#scratch.remove();
  }
}

describe.skipIf(!hasNodeFrameworks())('Next.js', () => {
  let site: Site;
  beforeAll(async () => {
    // The lifetime makes permanent redirects storable.
    site = await Site.start(startNext, { lifetimeMs: 600_000 });
  });
  afterAll(() => site?.[Symbol.asyncDispose]());

  it.each([
    ['/members/plain', SESSION, ''],
    ['/members/renewing', SESSION, 'session=ann'],
    ['/members/token', TOKEN, ''],
  ])('sends an anonymous visitor of %s to the login after a member has opened it', async (path, headers, cookie) => {
    expect(await site.visit(path, headers)).toMatchObject({
      body: expect.stringContaining('the paid course'),
      headers: { 'cache-control': 's-maxage=31536000' },
      cookie,
    });
    expect(await site.visit(path)).toMatchObject({ status: 307, headers: { location: '/login' } });
    expect((await site.visit(path, headers)).body).toContain('the paid course');
  });

  it('serves a public Next.js page from the cache, also to members', async () => {
    await site.visit('/');
    for (const headers of [{}, SESSION])
      expect(await site.visit('/', headers)).toMatchObject({
        body: expect.stringContaining('the home page'),
        cache: expect.stringContaining('hit'),
      });
  });

  it.each(['rsc', 'x-nextjs-data'])('keeps pages and redirects intact after a request with %s', async (name) => {
    const query = `?after=${name}`;
    for (const path of ['/', '/about', '/moved']) {
      const { headers } = await site.visit(path + query, { [name]: '1' });
      if (headers.location?.includes('_rsc') === true) await site.visit(headers.location, { [name]: '1' });
    }
    for (const path of ['/', '/about'])
      expect(await site.visit(path + query)).toMatchObject({ status: 200, body: expect.stringMatching(/^<!DOCTYPE/) });
    expect(await site.visit(`/moved${query}`)).toMatchObject({ status: 308, headers: { location: '/about' } });
  });
});

describe.skipIf(!hasNodeFrameworks())('Express', () => {
  it('serves static files during an outage, but no file for which Express expects to be asked', async () => {
    await using site = await Site.start(startExpress);
    const files = [
      ['/view?by=cookie', SESSION],
      ['/view?by=token', TOKEN],
      ['/download?by=cookie', SESSION],
      ['/download?by=token', TOKEN],
      ['/report', {}],
    ] as const;
    await site.visit('/style.css');
    for (const [path, headers] of files)
      expect(await site.visit(path, headers)).toMatchObject({
        body: 'the invoice of Ann',
        headers: { 'cache-control': 'public, max-age=0' },
      });
    await site.stopApplication();
    expect(await site.visit('/style.css')).toMatchObject({ status: 200, body: 'the style sheet' });
    for (const [path] of files) expect((await site.visit(path)).status, path).toBeGreaterThanOrEqual(502);
  });

  it('treats visitors who have only ignored cookies as anonymous, before and during an outage', async () => {
    await using site = await Site.start(startExpress, { ignoreCookies: ['_ga', '_ga_*'] });
    await site.visit('/style.css');
    await site.visit('/logo.svg', { cookie: '_ga=1; _ga_AB12=1' });
    expect((await site.visit('/view', { cookie: '_ga=1; session=ann' })).body).toBe('the invoice of Ann');
    await site.stopApplication();
    const other = { cookie: '_ga=2; _ga_AB12=2' };
    expect(await site.visit('/style.css', other)).toMatchObject({ status: 200, body: 'the style sheet' });
    expect(await site.visit('/logo.svg', other)).toMatchObject({ status: 200, body: 'the logo' });
    expect((await site.visit('/view', other)).status).toBeGreaterThanOrEqual(502);
  });
});

describe.skipIf(!has('gunicorn') || !hasPython('django'))('Django', () => {
  let site: Site;
  beforeAll(async () => {
    site = await Site.start(startDjango, { lifetimeMs: 600_000 });
  });
  afterAll(() => site?.[Symbol.asyncDispose]());

  /** Loads a form as a new visitor, and submits it. */
  async function submit(path: string, fields: Headers = {}) {
    const { body, cookie } = await site.visit(path);
    return site.visit(path, { cookie }, { ...fields, csrfmiddlewaretoken: /value="(.*?)"/.exec(body)![1]! });
  }

  it('gives each new visitor of a public form a CSRF cookie that fits its token', async () => {
    // A successful POST would make the stored form stale, so the first visitor only loads it.
    await site.visit('/letter');
    expect((await submit('/letter')).status).toBe(200);
  });

  it('logs two users in, and shows each only their own account', async () => {
    await site.visit('/login');
    for (const username of ['ann', 'bob']) {
      const { status, cookie } = await submit('/login', { username, password: username });
      expect(status).toBe(302);
      expect((await site.visit('/account', { cookie })).body).toBe(`the account of ${username}`);
      expect((await site.visit('/account')).status).toBe(302);
    }
  });

  it('serves a public Django page from the cache', async () => {
    await site.visit('/news');
    expect(await site.visit('/news')).toMatchObject({ body: 'the news', cache: expect.stringContaining('hit') });
  });
});
