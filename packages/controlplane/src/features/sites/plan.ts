/** The configuration of sites in the form that the feature works with. */
import {
  absolute,
  type DnsConfig,
  enclosingZone,
  recordName,
  siteNameServers,
  type SiteRecordConfig,
  type SitesConfig,
  siteTargets,
} from '@flotilla/shared/schema';

export interface SiteName extends SiteRecordConfig {
  readonly name: string;
  readonly ttlSeconds: number;
}

/** An address and port that this node connects to in each interval. */
export interface Check {
  readonly site: string;
  readonly address: string;
  readonly port: number;
  /** The key of its results. All name servers of a site share one. */
  readonly key: string;
}

export interface SitePlan extends SitesConfig {
  /** The site of this cluster. */
  readonly site: string;
  /** Equal in clusters whose sites and shared zones are equal. */
  readonly digest: string;
  readonly names: readonly SiteName[];
  /** The name servers of all sites, from which reports are read. */
  readonly servers: readonly Check[];
}

export const reportKey = (site: string): string => `${site} report`;
export const addressKey = (site: string, address: string, port: number): string => `${site} ${address} ${port}`;

export function sitePlan(dns: DnsConfig & { readonly sites: SitesConfig }, site: string, digest: string): SitePlan {
  const { sites, zones } = dns;
  const zoneNames = new Set(zones.map(({ name }) => absolute(name)));
  const names = zones.flatMap(({ name: zone, ttlSeconds, records }) =>
    records.flatMap((record): SiteName[] => {
      const name = recordName(record.name, zone);
      if (record.sites === undefined || enclosingZone(name, zoneNames) !== absolute(zone)) return [];
      const hosts = record.sites.hosts?.map(absolute);
      return [
        {
          ...record.sites,
          ...(hosts && { hosts }),
          name,
          ttlSeconds,
          targets: siteTargets(record.sites, sites.members),
        },
      ];
    }),
  );
  const servers = sites.members.flatMap((member) =>
    siteNameServers(member).map((address) => ({
      site: member.name,
      address,
      port: sites.port,
      key: reportKey(member.name),
    })),
  );
  return { ...sites, site, digest, names, servers };
}
