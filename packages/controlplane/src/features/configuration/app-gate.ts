/** Lets the feature of apps judge a write by its effect on them, and commits it only if no app has changed since. */
import { type AffectedApp, FlotillaError } from '@flotilla/shared';
import type { FastifyRequest } from 'fastify';
import Type from 'typebox';
import type { WriteParameters } from '../../api/exchange.ts';
import type { ClusterHost, Draft } from '../../host/cluster-host.ts';
import { hasOutcome, type ReadonlyState } from '../../state-machine/index.ts';
import { callHooks } from '../../state/feature.ts';
import { APP_CHANGED } from './state/config-commands.ts';
import type { ConfigCommand } from './state/plan-result.ts';

/** Each attempt after the first means that another app was changed within the time of one commit. */
const ATTEMPTS_MAX_COUNT = 16;

export const CHANGE_APPS = Type.Optional(
  Type.String({
    pattern: '^(\\*|[a-z0-9-]+(,[a-z0-9-]+)*)$',
    description:
      'The apps that may lose a host, route, login or certificate although the write does not name them, separated by commas, or `*` for all.',
  }),
);

export interface Intention {
  /** The apps that may lose something, separated by commas, or `*` for all. */
  readonly changeApps?: string | undefined;
}

export interface AppGate {
  readonly judgeCommand: (state: ReadonlyState, command: ConfigCommand, intention: Intention) => AffectedApp[];
  readonly refuseAffected: (affected: readonly AffectedApp[]) => void;
}

export interface GateContext {
  readonly host: () => ClusterHost;
  /** Returns undefined while there are no apps. */
  readonly loadAppGate: () => Promise<AppGate | undefined>;
}

interface Judgement {
  readonly affectedApps: readonly AffectedApp[];
  /** The digest of the apps that were judged. */
  readonly ifApps: string | undefined;
}

/** A write of a pool or a backend changes nothing but the pool that it names. */
const namesItsPool = (draft: Draft): boolean =>
  draft.type === 'backend.set' || ('kind' in draft && (draft.kind === 'pool' || draft.kind === 'backend'));

/** Throws if the write needs a decision, unless it is a dry run. */
export async function judgeWrite(context: GateContext, request: FastifyRequest, draft: Draft): Promise<Judgement> {
  const host = context.host();
  const { dryRun = false, changeApps } = request.query as WriteParameters & Intention;
  const digest = (): string | undefined => callHooks(host.state, 'digestOfApps', host.state)[0];
  if (namesItsPool(draft)) return { affectedApps: [], ifApps: undefined };
  const withoutApps = { affectedApps: [], ifApps: digest() };
  const gate = await context.loadAppGate();
  if (gate === undefined) return withoutApps;
  if (!dryRun) await host.read('linearizable');
  // A repeated request must get its first result, whatever it would change now.
  const isRepeated = !dryRun && draft.key !== undefined && hasOutcome(host.state, draft.author ?? '', draft.key);
  const command = { v: 1, ...draft } as ConfigCommand;
  const affectedApps = isRepeated ? [] : gate.judgeCommand(host.state, command, { changeApps });
  if (!dryRun) gate.refuseAffected(affectedApps);
  return { affectedApps, ifApps: digest() };
}

interface JudgedWrite<T> {
  readonly draft: Draft;
  readonly first: Judgement;
  readonly judge: (key: Pick<Draft, 'key'>) => Promise<Judgement>;
  /** Commits the draft with these further fields. */
  readonly commit: (fields: Pick<Draft, 'key'> & { readonly ifApps?: string }) => Promise<T>;
}

/** Judges the write again if a change of an app overtakes it. */
export async function commitJudged<T>({ draft, first, judge, commit }: JudgedWrite<T>) {
  // A rollback needs no decision, and a document with copies of apps has its own precondition.
  const isConditional = draft.type !== 'config.rollback' && !('ifApps' in draft);
  for (let attempt = 0; ; attempt++) {
    // The log stores the refusal of an attempt under its key, so each needs its own. A client's key has no spaces.
    const key = attempt === 0 || draft.key === undefined ? {} : { key: `${draft.key} ${attempt}` };
    const { affectedApps, ifApps } = attempt === 0 ? first : await judge(key);
    try {
      return { written: await commit({ ...key, ...(isConditional && ifApps && { ifApps }) }), affectedApps };
    } catch (error) {
      const isOvertaken = isConditional && error instanceof FlotillaError && error.message === APP_CHANGED;
      if (!isOvertaken || attempt === ATTEMPTS_MAX_COUNT - 1) throw error;
    }
  }
}
