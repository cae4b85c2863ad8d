/** Sites with one node each, on their own loopback addresses. Tests that cut links need network namespaces instead. */
import { freePorts, waitFor } from '@flotilla/shared/testing';
import type { SitesStatus } from '@flotilla/shared';
import { Cluster, type ClusterNode, TEST_HEALTH } from './cluster.ts';

const ADDRESSES = { fra: '127.0.1.1', nyc: '127.0.2.1', ams: '127.0.3.1' } as const;
export type SiteName = keyof typeof ADDRESSES;

export class LoopbackSites extends AsyncDisposableStack {
  readonly #clusters = new Map<SiteName, Cluster>();

  /**
   * Starts fra, nyc and ams, and waits until all can serve. www.sites.test is served by the nearest site, which is nyc
   * for 10.2.0.0/16. db.sites.test fails over from fra to nyc.
   */
  static async start(): Promise<LoopbackSites> {
    const sites = new LoopbackSites();
    try {
      const ports = await freePorts(3);
      for (const [site, bindAddress] of Object.entries(ADDRESSES)) {
        const cluster = await Cluster.start({
          nodes: 1,
          backends: 1,
          settings: { bindAddress, portOffset: 0 },
          document: ([backend]) => documentOf(site, backend!.port, ports),
        });
        sites.#clusters.set(site as SiteName, sites.use(cluster));
      }
      for (const site of sites.#clusters.keys())
        await waitFor(`${site} to see fra take its names`, async () => {
          const { names } = (await sites.node(site).call('GET', '/v1/sites')).body as SitesStatus;
          const states = names.flatMap(({ targets }) => targets.map(({ state }) => state));
          return states.filter((state) => state === 'serving').length === 4 && !states.includes('down');
        });
      return sites;
    } catch (error) {
      await sites[Symbol.asyncDispose]();
      throw error;
    }
  }

  cluster(site: SiteName): Cluster {
    return this.#clusters.get(site)!;
  }

  node(site: SiteName): ClusterNode {
    return this.cluster(site).node('n1');
  }
}

function documentOf(site: string, backendPort: number, [web, dns, reports]: readonly number[]): object {
  const record = { pool: 'api', checkPort: web };
  const targets = [{ site: 'fra' }, { site: 'nyc' }];
  const records = [
    { name: 'www', sites: { ...record, policy: 'nearest' } },
    { name: 'db', sites: { ...record, policy: 'failover', failbackMs: 0, targets } },
  ];
  return {
    listeners: [{ name: 'web', port: web, protocol: 'http', routes: [{ pool: 'api' }] }],
    pools: [{ name: 'api', health: TEST_HEALTH, backends: [{ id: 'b1', address: `127.0.0.1:${backendPort}` }] }],
    secrets: [{ name: 'sites', value: 'a secret that all sites share' }],
    steering: {
      site,
      dns: {
        port: dns,
        sites: {
          secret: 'sites',
          port: reports,
          members: Object.entries(ADDRESSES).map(([name, address]) => ({ name, addresses: [address] })),
          regions: [{ name: 'america', prefer: ['nyc'], networks: ['10.2.0.0/16'] }],
        },
        zones: [{ name: 'sites.test', ttlSeconds: 1, records }],
      },
    },
  };
}
