/**
 * Checks `steering.bgp` before a configuration is proposed. The state machine cannot do this: a stored configuration
 * must stay valid when a node is removed, and even a rejected document, with any password in it, stays in the log.
 */
import { type ErrorDetail, FlotillaError } from '@flotilla/shared';
import { BGP_NODES_MAX_COUNT, ID_PATTERN } from '@flotilla/shared/schema';
import { type ClusterHost, type Draft, nameOf } from '../../host/cluster-host.ts';
import type { RejectedValue } from './rejected-value.ts';
import { steeringOf } from './state/reads.ts';

const NODE_NAME = new RegExp(ID_PATTERN);

interface NodeReference {
  readonly path: string;
  readonly name: string;
}

/**
 * Unless `force` is set, throws INVALID_CONFIG for a node name that is neither a member nor in the current
 * configuration. Returns warnings for the accepted names of non-members.
 */
export function checkBgpNodes(host: ClusterHost, draft: Draft, force: boolean): ErrorDetail[] {
  // The names in an earlier revision were accepted before, so they are not typing errors.
  if (draft.type !== 'config.replace') return [];
  const bgp = bgpOf(draft.document);
  const references = nodeReferences(bgp);
  if (references.length === 0) return [];
  // Initial members are voters before they have announced themselves.
  const members = new Set([...host.state.members.sortedKeys(), ...host.status().conf.voters.map(nameOf)]);
  const current = new Set(nodeReferences(steeringOf(host.state).bgp).map(({ name }) => name));
  const unknown = references.filter(({ name }) => !members.has(name));
  const added = unknown.filter(({ name }) => !current.has(name));
  const describe = ({ path, name }: NodeReference): ErrorDetail => ({ path, message: `"${name}" is not a member` });
  if (added.length === 0 || force) return unknown.map(describe);
  throw new FlotillaError('INVALID_CONFIG', 'steering.bgp names nodes that are not members', {
    details: added.map(describe),
    hint: `The members are ${[...members].join(', ')}. To configure a node before it joins, use --force (?force=true).`,
  });
}

export function* bgpPasswords(document: unknown): Generator<RejectedValue> {
  const message = 'would be stored in plain text; put it in a file on each node, and set passwordFile';
  for (const [at, neighbor] of items(field(bgpOf(document), 'neighbors')).entries())
    if (field(neighbor, 'password') !== undefined)
      yield { path: `steering.bgp.neighbors[${at}].password`, message, text: '' };
}

const bgpOf = (document: unknown): unknown => field(field(document, 'steering'), 'bgp');

/** `bgp` has not been validated yet; the rules of the configuration report what is malformed. */
function nodeReferences(bgp: unknown): NodeReference[] {
  const all = [
    ...items(field(bgp, 'neighbors')).flatMap((neighbor, at) =>
      items(field(neighbor, 'nodes')).map((name, index) => ({ path: `neighbors[${at}].nodes[${index}]`, name })),
    ),
    ...items(field(bgp, 'nodes')).map((node, at) => ({ path: `nodes[${at}].name`, name: field(node, 'name') })),
  ];
  return all.flatMap(({ path, name }) =>
    typeof name === 'string' && NODE_NAME.test(name) ? [{ path: `steering.bgp.${path}`, name }] : [],
  );
}

function field(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>)[name] : undefined;
}

/** Truncates the list: a longer one is invalid anyway, and would make the response large. */
function items(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value.slice(0, BGP_NODES_MAX_COUNT) : [];
}
