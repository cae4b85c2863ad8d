/**
 * Prepares a resource for the log as the API prepares a change: it encrypts private keys and secrets, and makes the
 * checks that the state machine cannot make. An error rejects only this resource.
 */
import { createHash } from 'node:crypto';
import { type ErrorDetail, errorText, FlotillaError } from '@flotilla/shared';
import { checkCertificate } from '@flotilla/shared/runtime';
import { validateConfig, actionsOf } from '@flotilla/shared/schema';
import { sealDraft, type Sealing } from '../../secrets/seal-draft.ts';
import { COMMAND_DEPTH_MAX_COUNT } from '../../state-machine/index.ts';
import { findContentErrors } from '../configuration/index.ts';
import { MESSAGE_MAX_CHARS, RESOURCE_MAX_BYTES } from './limits.ts';
import type { Submission } from './state/commands.ts';
import type { Resource, RouteInput } from './state/resources.ts';

/** A command that is nested too deeply is refused as a whole. It wraps a route in four levels. */
const VALUE_DEPTH_MAX_COUNT = COMMAND_DEPTH_MAX_COUNT - 4;

/** Encrypts a resource and computes its fingerprint, which is all that a comparison with the stored one needs. */
export function sealResource(sealing: Sealing, resource: Resource): Submission {
  const { kind, name } = resource;
  const object = resource.object.slice(0, MESSAGE_MAX_CHARS);
  const content = sealedContent(sealing, resource);
  // Encryption is deterministic. Hashing its result reveals nothing about a secret, and notices a new encryption key.
  const fingerprint = createHash('sha256')
    .update(JSON.stringify([object, content]))
    .digest('base64url');
  return { kind, name, object, fingerprint, ...content };
}

/** Marks the submission as rejected if the resource is invalid. This can take milliseconds. */
export function checkSubmission(submission: Submission, resource: Resource): Submission {
  if (submission.error !== undefined) return submission;
  const error = errorsOf(resource)[0] ?? conditionErrors(resource)[0];
  if (error === undefined) return submission;
  return { ...submission, value: rejectedValue(resource), error: detailText(error) };
}

function sealedContent(sealing: Sealing, { kind, name, value }: Resource): Pick<Submission, 'value' | 'error'> {
  if (kind !== 'certificate' && kind !== 'secret') return { value };
  try {
    const sealed = sealDraft(sealing, { type: 'resource.put', kind, name, value });
    return { value: 'value' in sealed ? sealed.value : null };
  } catch (error) {
    const [detail] = error instanceof FlotillaError ? error.details : [];
    return { value: null, error: detailText(detail ?? { path: '', message: errorText(error) }) };
  }
}

function errorsOf({ kind, name, value }: Resource): readonly ErrorDetail[] {
  if (kind === 'secret' || kind === 'host') return [];
  if (kind !== 'certificate') return contentErrors(kind, kind === 'route' ? value.route : value);
  const certificate = { ...value, name, certPem: value.certPem ?? '', keyPem: value.keyPem ?? '' };
  const { errors } = checkCertificate(certificate as Parameters<typeof checkCertificate>[0], '', {
    authorities: [],
    nowMs: 0,
  });
  return [...errors, ...contentErrors(kind, { ...value, keyPem: '' })];
}

function contentErrors(kind: Resource['kind'], value: unknown): ErrorDetail[] {
  const bytes = Buffer.byteLength(JSON.stringify(value ?? null));
  if (bytes > RESOURCE_MAX_BYTES)
    return [{ path: '', message: `has ${bytes} bytes; the maximum is ${RESOURCE_MAX_BYTES}` }];
  if (isDeeperThan(value, VALUE_DEPTH_MAX_COUNT)) return [{ path: '', message: 'is nested too deeply' }];
  return findContentErrors({ kind, value });
}

/** The state machine skips a route whose conditions are malformed, so those of a restricting route are checked here. */
function conditionErrors(resource: Resource): readonly ErrorDetail[] {
  return resource.kind === 'route' && restricts(resource.value.route) ? matchErrors(resource.value.route.match) : [];
}

const restricts = (route: RouteInput): boolean =>
  (route.filters?.length ?? 0) > 0 || actionsOf(route).some((action) => action.restricts);

/** Validates conditions in a listener of their own. `sni` needs another protocol, and is left to the state machine. */
function matchErrors(match: RouteInput['match']): readonly ErrorDetail[] {
  const routes = [{ match: { ...match, sni: null }, respond: { status: 503 } }];
  const validated = validateConfig({ listeners: [{ name: 'any', port: 1, protocol: 'http', routes }] });
  if (validated.ok) return [];
  return validated.errors.map(({ path, message }) => ({ path: path.replace('listeners[0].routes[0].', ''), message }));
}

function isDeeperThan(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return levels === 0 || Object.values(value).some((item) => isDeeperThan(item, levels - 1));
}

/**
 * A rejected route keeps its conditions, so that its requests fail instead of reaching another route. Nothing else is
 * kept, because it could be a misplaced key.
 */
function rejectedValue({ kind, value }: Resource): unknown {
  if (kind !== 'route') return null;
  const { match = {} } = value.route;
  if (isUsable(match)) return { ...value, route: { match } };
  // A route that restricts access must fail for at least the requests that it was meant for. None has an invalid host.
  const usable = Object.entries(match ?? {}).filter(([field, condition]) => isUsable({ [field]: condition }));
  const lacksHost = !isUsable({ host: match?.host ?? null, sni: match?.sni ?? null });
  return { ...value, route: restricts(value.route) && !lacksHost ? { match: Object.fromEntries(usable) } : null };
}

function isUsable(match: RouteInput['match']): boolean {
  return contentErrors('route', { match }).length === 0 && matchErrors(match).length === 0;
}

function detailText({ path, message }: ErrorDetail): string {
  return `${path.replace(/^\./, '')} ${message}`.trim().slice(0, MESSAGE_MAX_CHARS);
}
