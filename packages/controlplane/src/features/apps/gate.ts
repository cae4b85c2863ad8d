/** Refuses a write that changes an app without naming it. Every write of the configuration passes here, whatever its route. */
import { type AffectedApp, FlotillaError, isObject } from '@flotilla/shared';
import { siteOf } from '@flotilla/shared/apps';
import { ERRORS_MAX_COUNT } from '@flotilla/shared/schema';
import type { ReadonlyState } from '../../state-machine/index.ts';
import type { Intention } from '../configuration/index.ts';
import {
  type ConfigCommand,
  type ConfigPlan,
  type DeltaRows,
  planConfigCommand,
  routesWithKey,
} from '../configuration/state/index.ts';
import { type Effect, effectsOf } from './effects.ts';
import type { Proposal } from './proposal.ts';
import { keyOf, namesIn } from './state/rows.ts';
import type { Target } from './target.ts';

const EFFECTS_MAX_COUNT = 5;
/** A longer list of apps is of no use in a hint. */
const HINTED_MAX_COUNT = 20;

interface Write extends Pick<Intention, 'changeApps' | 'isReplacement'> {
  readonly isRollback?: boolean;
}

/** What needs no decision, although it names no app. The result still lists the apps. */
const EXCEPTIONS: Readonly<Record<string, (effect: Effect, write: Write) => boolean>> = {
  'rotating a secret or a CA bundle': ({ kind }) => kind === 'rotation',
  'renewing a certificate for the same hosts': ({ kind }) => kind === 'renewal',
  'a rollback of the cluster': (_, { isRollback }) => isRollback === true,
  'a program that replaces the whole configuration on purpose': (_, { isReplacement }) => isReplacement === true,
};

function judge(state: ReadonlyState, plan: ConfigPlan, named: readonly string[], write: Write): AffectedApp[] {
  const decided = new Set(write.changeApps?.split(','));
  const isExcepted = (effect: Effect): boolean => Object.values(EXCEPTIONS).some((applies) => applies(effect, write));
  const byApp = Map.groupBy(effectsOf(state, plan, new Set(named)), ({ app }) => app);
  return Array.from(byApp, ([name, effects]) => {
    const open = effects.filter((effect) => !isExcepted(effect));
    const texts = [...new Set([...open, ...effects].map(({ text }) => text))];
    const needsDecision = open.length > 0 && !decided.has(name) && !decided.has('*');
    return { name, effects: texts.slice(0, EFFECTS_MAX_COUNT), needsDecision };
  });
}

/** A command that is invalid, or whose precondition fails, affects nobody, because the state machine rejects it. */
export function judgeCommand(state: ReadonlyState, command: ConfigCommand, intention: Intention): AffectedApp[] {
  const planned = planConfigCommand(state, command);
  if (!planned.ok) return [];
  const keys = [...(intention.hosts ?? []).map((host) => keyOf('host', host)), ...keysOfRoute(state, command)];
  const named = keys.flatMap((key) => state.appClaims.get(key) ?? []);
  return judge(state, planned.plan, named, { ...intention, isRollback: command.type === 'config.rollback' });
}

/** The write of a route names an app if it has the name of one of the app's routes, or forwards to one of its pools. */
function keysOfRoute(state: ReadonlyState, command: ConfigCommand): string[] {
  if (!('kind' in command) || command.kind !== 'route') return [];
  const pool = 'value' in command && isObject(command.value) ? command.value['pool'] : undefined;
  return [
    ...routesWithKey(state, command).map((route) => keyOf('host', siteOf(route))),
    ...(typeof pool === 'string' ? [keyOf('pool', pool)] : []),
  ];
}

/** `rows` are those of the proposal's delta. */
export function judgeProposal(
  state: ReadonlyState,
  proposal: Proposal,
  rows: DeltaRows,
  changeApps: string | undefined,
): AffectedApp[] {
  const { targets, document, restores } = proposal;
  const planned = document === undefined ? rows : planConfigCommand(state, { v: 1, type: 'config.replace', document });
  const named = targets.filter((target) => restores !== undefined || isSameSite(target));
  const names = named.flatMap(({ app, previous }) => previous?.name ?? app.app);
  return planned.ok ? judge(state, planned.plan, names, { changeApps }) : [];
}

/** A file that has none of the app's hosts is more likely a copy, or the file of another team with the same name. */
const isSameSite = ({ app, previous }: Target): boolean =>
  previous === undefined || namesIn(previous.owns, 'host').some((host) => app.hosts.includes(host));

export function refuseAffected(affected: readonly AffectedApp[]): void {
  const open = affected.filter(({ needsDecision }) => needsDecision);
  if (open.length === 0) return;
  const details = open.flatMap(({ name, effects }) => effects.map((message) => ({ path: `app ${name}`, message })));
  const apps = open.length === 1 ? `app ${open[0]?.name}` : `${open.length} apps`;
  const list = affected.length > HINTED_MAX_COUNT ? '*' : affected.map(({ name }) => name).join(',');
  throw new FlotillaError('CONFLICT', `this would change ${apps} as follows; nothing was changed`, {
    details: details.slice(0, ERRORS_MAX_COUNT),
    hint: `Make the change in the file of the app. If it is meant as it is, add ?changeApps=${list}`,
  });
}
