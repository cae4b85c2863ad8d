/** The response of `GET /v1/explain`: where a request would be sent, and why. */
import Type, { type Static } from 'typebox';
import { EXTENDED_CONDITIONS, oneOf, ExplainedActionSchema } from '../schema/index.ts';
import { backendState, verdict } from './backends.ts';
import { BlockSchema } from './blocks.ts';
import { array, boolean, integer, nullable, number, object, string } from './fields.ts';
import { SiteChoiceSchema } from './sites.ts';
import { addressFields, DnsNameSchema } from './steering.ts';

const conditions = Type.Optional(Type.Unknown({ description: 'As in the configuration, if it is set.' }));

const match = object({
  host: nullable(string()),
  pathPrefix: nullable(string()),
  path: nullable(string()),
  method: nullable(string()),
  headers: array(object({ name: string(), value: string() })),
  sni: nullable(string()),
  ...Object.fromEntries([...Object.keys(EXTENDED_CONDITIONS), 'not'].map((name) => [name, conditions])),
});

const FilterSchema = object({
  name: string('The type of the filter, or `plugin:` and the name of the plug-in.'),
  scope: oneOf(['listener', 'route']),
  applies: boolean('False if the request does not meet the conditions in `when`.'),
  forPool: Type.Optional(string('If set, the filter runs only for the requests that go to this pool.')),
});

const CandidateSchema = object({
  backend: string(),
  priority: integer(),
  weight: integer(),
  state: backendState,
  verdict,
  shareRatio: number("Share of the pool's new requests, from 0 to 1."),
  reason: string('Why the backend gets no requests; empty if it gets some.'),
});

const PoolExplanationSchema = object({
  pool: string(),
  splitRatio: number('Share of such requests, from 0 to 1.'),
  algorithm: string(),
  adaptive: Type.Optional(
    string('If the pool is adaptive: what that does. The shares and the choice ignore it; see `GET /v1/traffic`.'),
  ),
  key: string('The hash or session key; empty if there is none.'),
  pin: nullable(string(), 'The backend that the session is pinned to.'),
  candidates: array(CandidateSchema),
  choice: nullable(string(), 'Null if no backend is available, or if each node chooses by the shares.'),
  deterministic: boolean('Every node and thread makes the same choice.'),
  why: string(),
});

export const ExplanationSchema = object({
  revision: integer(),
  resolvedBy: nullable(DnsNameSchema, "The name in the cluster's DNS zones that matches the host."),
  site: Type.Optional(SiteChoiceSchema),
  block: Type.Optional(BlockSchema),
  reachedBy: array(object(addressFields), 'Virtual addresses of the listener.'),
  route: integer('Position of the matching route in the listener, or -1 if none matches.'),
  refusal: string('If no route matches: the value of `X-Flotilla-Error`.'),
  match: nullable(match),
  filters: array(FilterSchema, 'The filters in the order in which they run. They are not executed.'),
  action: nullable(ExplainedActionSchema),
  pools: array(PoolExplanationSchema),
});

export type BackendCandidate = Static<typeof CandidateSchema>;
export type PoolExplanation = Static<typeof PoolExplanationSchema>;
export type Explanation = Static<typeof ExplanationSchema>;
