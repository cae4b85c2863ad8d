/** Finds the ListenerSettings that a class or Gateway refers to, and combines those of a Gateway and its class. */
import { isDeepStrictEqual } from 'node:util';
import { deniedMessage } from '../gateway/backend-tls.ts';
import type { Reference } from '../gateway/types.ts';
import type { Objects } from '../translator.ts';
import {
  ACCESS_FIELDS,
  checkSettings,
  type Fields,
  type Invalid,
  type ListenerSettings,
  type Settings,
} from './check.ts';

const GROUP = 'flotilla.dev';
const KIND = 'ListenerSettings';

export const NO_SETTINGS: Settings = { fields: {}, resources: [] };

/** Either part is enough, so that a mistake in the other one does not drop the settings unnoticed. */
export const meansSettings = ({ group, kind }: Reference): boolean => group === GROUP || kind === KIND;

export function resolveSettings(reference: Reference | undefined, objects: Objects): Settings | Invalid {
  if (reference === undefined) return NO_SETTINGS;
  const { group, kind, namespace, name } = reference;
  if (group !== GROUP || kind !== KIND)
    return { error: `The parameters must have the group ${GROUP} and the kind ${KIND}.` };
  if (namespace === undefined) return { error: `The reference to ${KIND} ${name} needs a namespace.` };
  const label = `${KIND} ${namespace}/${name}`;
  const object = objects.get<ListenerSettings>(KIND, namespace, name);
  if (object === undefined)
    return { error: objects.isDenied?.(KIND) ? deniedMessage('listenersettings') : `${label} does not exist.` };
  const result = checkSettings(object, objects);
  return 'error' in result ? { error: `${label} is invalid: ${result.error}` } : result;
}

/** The class decides a contradiction. One about access is an error, because either owner may rely on its restriction. */
export function combineSettings(ofClass: Settings, ofGateway: Settings): Settings | Invalid {
  const [fixed, own] = [ofClass.fields, { ...ofGateway.fields }];
  const fixedValues = valuesOf(fixed);
  const ignored: string[] = [];
  for (const [path, value] of valuesOf(own)) {
    if (!fixedValues.has(path) || isDeepStrictEqual(fixedValues.get(path), value)) continue;
    const error = `The GatewayClass sets ${path}. Remove it from the ${KIND} of the Gateway.`;
    if (ACCESS_FIELDS.some((field) => path.startsWith(field))) return { error };
    ignored.push(error);
  }
  if (own.accessLog?.format === 'combined' && fixed.accessLog === undefined) {
    const { format: _format, ...permitted } = own.accessLog;
    own.accessLog = permitted;
    ignored.push('Only a class can set accessLog.format to combined, which writes to a file of the nodes.');
  }
  const fields: Fields = {
    ...own,
    ...fixed,
    ...(own.tls && { tls: { ...own.tls, ...fixed.tls } }),
    ...(own.timeouts && { timeouts: { ...own.timeouts, ...fixed.timeouts } }),
    // A response passes the filters from last to first, so those of the class decide.
    ...(own.filters && { filters: [...(fixed.filters ?? []), ...own.filters] }),
  };
  return { fields, resources: [...ofClass.resources, ...ofGateway.resources], ignored: ignored.join(' ') };
}

function valuesOf({ tls, timeouts, filters: _filters, ...others }: Fields): Map<string, unknown> {
  const nested = Object.entries({ tls, timeouts }).flatMap(([name, group]) =>
    Object.entries(group ?? {}).map(([key, value]): [string, unknown] => [`${name}.${key}`, value]),
  );
  return new Map([...Object.entries(others), ...nested]);
}
