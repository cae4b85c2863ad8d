/** Applies the final files exactly, and compares what visitors then get with what a new cluster gives them. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { visitedHosts } from './app-file.ts';
import type { App } from './app.ts';
import { Browser } from './browser.ts';
import { within } from './clock.ts';
import { Company } from './company.ts';
import { RECOVERY_MS } from './file-steps.ts';
import { visitorAddress } from './network.ts';
import { Broken, type Site } from './site.ts';

const PATIENCE_MS = 30_000;
const HEADERS = ['location', 'x-label', 'www-authenticate', 'content-encoding', 'vary'];

/** Returns one line for each kind of request. */
async function observe({ services }: Company, site: Site): Promise<string[]> {
  const lines: string[] = [];
  for (const host of visitedHosts(site.name, site.spec)) {
    for (const [isSecure, password] of [
      [true, site.intent.password],
      [true, null],
      [false, null],
    ] as const) {
      if (isSecure && site.spec.certificate === 'none') continue;
      const visitor = { address: visitorAddress(0), user: null, cookies: new Map<string, string>() };
      using browser = new Browser(services, { visitor, node: 'n1', host, isSecure, password, patienceMs: PATIENCE_MS });
      for (const path of ['/cart', '/admin']) {
        const { status, page, headers, certificate } = await browser.send('GET', path);
        const seen = [
          status,
          page?.app,
          page?.release,
          certificate?.authority,
          certificate?.names,
          ...HEADERS.map((name) => headers[name]),
          [...visitor.cookies.keys()].join(),
        ];
        lines.push(
          `${isSecure ? 'https' : 'http'}://${host}${path} ${password === null ? 'without' : 'with'} a password: ${seen.filter(Boolean).join(' ')}`,
        );
      }
    }
  }
  return lines;
}

/** Ends the company's cluster. */
export async function compareWithFreshCluster(company: Company, apps: readonly App[]): Promise<void> {
  const { services } = company;
  const observed = new Map<App, string[]>();
  const applyExactly = async (app: App): Promise<void> => {
    const { site } = app;
    site.allow({ isClosed: false });
    await site.must('apply', ...site.file(), '--exact', '--overwrite');
    await site.confirm('no memory', RECOVERY_MS);
    observed.set(app, await observe(company, site));
  };
  await Promise.all(
    apps.filter(({ site }) => !site.intent.isDeleted).map((app) => app.attempt(() => applyExactly(app))),
  );
  for (const app of apps) app.stopVisitors();
  company.serving.clear();
  services.onMessage = () => {};
  await company[Symbol.asyncDispose]();
  if (observed.size === 0) return;

  await using fresh = await Company.found(services, company.code, 1, company.sharedPassword);
  const sites = Array.from(observed.keys(), ({ site }) => site);
  services.withWrongKey.clear();
  mkdirSync(join(services.folder, 'final'));
  for (const site of sites) services.file(`final/${site.name}.json`, JSON.stringify(site.document()));
  await Promise.all(sites.flatMap((site) => site.uploads()).map((upload) => fresh.must(...upload)));
  await fresh.must('apply', join(services.folder, 'final'), '--yes');
  const compare = async (site: Site, old: readonly string[]): Promise<void> => {
    let lines: string[] = [];
    if (await within(RECOVERY_MS, async () => (lines = await observe(fresh, site)).join() === old.join())) return;
    const at = old.findIndex((line, index) => line !== lines[index]);
    throw new Broken('no memory', `${old[at]}; but a fresh cluster gives ${lines[at]?.split(': ')[1]}`);
  };
  await Promise.all(Array.from(observed, ([app, old]) => app.attempt(() => compare(app.site, old))));
}
