/**
 * Stores which sites are drained. Sites have no consensus, so each cluster keeps the newest record that it has seen for
 * each site, whether that was requested here or arrived with a report. It also stores which sites it has ever reached.
 */
import { closed, id } from '@flotilla/shared/schema';
import Type, { type Static } from 'typebox';
import { commandSchema, countField, textField } from '../../../state/command-schema.ts';
import type { Envelope } from '../../../state/commands.ts';
import { ok } from '../../../state/context.ts';
import type { StateFeature } from '../../../state/feature.ts';
import { recordAudit } from '../../../state/journal.ts';
import type { ReadonlyState } from '../../../state/state.ts';
import { Table } from '../../../state/table.ts';
import { steeringOf } from '../../configuration/state/index.ts';
import { recordNodeAddresses } from './node-addresses.ts';

/** The last drain or return of a site. */
export const DrainSchema = closed({
  site: id('Site.'),
  isDrained: Type.Boolean(),
  /** The time of the request in milliseconds since 1970, raised if necessary to exceed the previous version. */
  version: countField,
  /** The site at which it was requested. */
  by: id('Site.'),
  reason: textField,
  requestsPerSecondBefore: Type.Union([countField, Type.Null()]),
});
export type SiteDrain = Readonly<Static<typeof DrainSchema>>;

/** Orders all records of a site, so that all clusters keep the same one. */
export function isNewerDrain(drain: SiteDrain, known: SiteDrain | undefined): boolean {
  if (known === undefined || drain.version !== known.version) return drain.version > (known?.version ?? -1);
  return drain.by === known.by ? known.isDrained && !drain.isDrained : drain.by > known.by;
}

interface RecordDrain extends Envelope {
  readonly type: 'site.drain';
  readonly drain: SiteDrain;
}

interface RecordContact extends Envelope {
  readonly type: 'site.met';
  readonly site: string;
  readonly isOff: boolean;
}

interface SitesTables {
  /** The addresses of this site that are or were those of a member. See `node-addresses.ts`. */
  readonly siteAddresses: Table<{ readonly member: string }>;
  readonly metSites: Table<{ readonly isOff: boolean }>;
  readonly siteDrains: Table<SiteDrain>;
}

declare module '../../../state/commands.ts' {
  interface CommandsByFeature {
    readonly sites: RecordDrain | RecordContact;
  }
}

declare module '../../../state/state.ts' {
  interface Tables extends SitesTables {}
}

const siteNames = (state: ReadonlyState): ReadonlySet<string> =>
  new Set(steeringOf(state).dns?.sites?.members.map(({ name }) => name));

export const sitesState: StateFeature<RecordDrain | RecordContact, SitesTables> = {
  tables: () => ({
    siteDrains: new Table('siteDrains'),
    metSites: new Table('metSites'),
    siteAddresses: new Table('siteAddresses'),
  }),
  secrecy: { siteDrains: 'public', metSites: 'public', siteAddresses: 'public' },
  commands: {
    'site.met': {
      level: 7,
      schema: commandSchema({ site: id('Site.'), isOff: Type.Boolean() }),
      apply(context, { site, isOff }) {
        const { state } = context;
        if (!siteNames(state).has(site) || state.metSites.get(site)?.isOff === isOff) return ok(context, false);
        state.metSites.set(site, { isOff });
        return ok(context, true);
      },
    },
    'site.drain': {
      level: 7,
      schema: commandSchema({ drain: DrainSchema }),
      apply(context, { drain }) {
        const { siteDrains } = context.state;
        if (!siteNames(context.state).has(drain.site) || !isNewerDrain(drain, siteDrains.get(drain.site)))
          return ok(context, false);
        siteDrains.set(drain.site, drain);
        const summary = `${drain.isDrained ? 'drained' : 'returned to service'} at site ${drain.by}`;
        recordAudit(context, `sites/${drain.site}`, drain.reason === '' ? summary : `${summary}: ${drain.reason}`);
        return ok(context, true);
      },
    },
  },
  onTick({ state }) {
    recordNodeAddresses(state);
    if (state.siteDrains.size + state.metSites.size === 0) return;
    const sites = siteNames(state);
    for (const table of [state.siteDrains, state.metSites])
      for (const site of table.sortedKeys()) if (!sites.has(site)) table.delete(site);
  },
};
