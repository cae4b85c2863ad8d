/**
 * Keeps the encrypted records of `oidc` logins, and passes the requests of the proxy threads on to the peers. Nothing
 * of it is in the log or on disk. A witness takes part too, so that two nodes and a witness have a majority.
 * It also reports the login filters that do not state whom they admit.
 * @dependsOn apps, configuration
 */
import { exchangeLogin, LOGIN_RECORD_MAX_CHARS, LoginTable } from '@flotilla/shared';
import type { LoginReply, LoginRequest } from '@flotilla/shared';
import Type from 'typebox';
import type { Feature, NodeServices } from '../../node/feature.ts';
import type { Member } from '../../node/member.ts';
import type { Caller } from '../../rpc/delegated-call.ts';
import { PeerConnections } from '../../rpc/peer-connections.ts';
import { undecidedLogins } from './undecided.ts';

const PATH = '/v1/logins/requests';
const CALLER: Caller = { role: 'admin', actor: 'logins', authorization: null };
const CALL_TIMEOUT_MS = 1_000;

const name = Type.String({ maxLength: 64 });
const version = Type.Number({ minimum: 0 });
const record = Type.Object({ version, sealed: Type.String({ maxLength: LOGIN_RECORD_MAX_CHARS }) });

/** Unknown fields are allowed, so that later versions can add some. */
const RequestSchema = Type.Union([
  Type.Object({ type: Type.Literal('read'), key: name }),
  Type.Object({ type: Type.Literal('claim'), key: name, id: name, version }),
  Type.Object({ type: Type.Literal('release'), key: name, id: name }),
  Type.Object({ type: Type.Literal('write'), key: name, record }),
]);

export const logins: Feature = (node) => {
  const service = new LoginService(node);
  node.publisher.subscribe({
    onLogin: (request, untilMs, respond) => void service.exchange(request, untilMs).then(respond),
  });
  return {
    routes(app) {
      // The route is for peers only, so it is not part of the OpenAPI document.
      const options = { config: { role: CALLER.role }, schema: { hide: true, body: RequestSchema } };
      app.post(PATH, options, ({ body }) => service.apply(body as LoginRequest));
    },
    clusterFindings: undecidedLogins,
    attach: (member) => ({
      onChange({ members }) {
        if (members.length > 0) service.connections.keepOnly(memberIds(member));
      },
    }),
    close: () => service.connections.keepOnly([]),
  };
};

const memberIds = ({ host }: Member): string[] => [...host.state.members.entries()].map(([id]) => id);

class LoginService {
  readonly connections: PeerConnections;
  readonly #node: NodeServices;
  readonly #table = new LoginTable();

  constructor(node: NodeServices) {
    this.#node = node;
    this.connections = new PeerConnections(node);
  }

  apply(request: LoginRequest): LoginReply {
    return this.#table.apply(request, performance.now());
  }

  /** `untilMs` is the Unix time at which the proxy thread stops waiting. Never rejects. */
  async exchange(request: LoginRequest, untilMs: number): Promise<LoginReply | null> {
    const { member } = this.#node.gate;
    if (member === null) return null;
    const ids = [...new Set([this.#node.settings.nodeId, ...memberIds(member)])];
    const nodes = { ids, send: (id: string, message: LoginRequest) => this.#send(member, id, message) };
    const reply = await exchangeLogin(request, nodes);
    if (request.type !== 'claim' || Date.now() < untilMs) return reply;
    // A claim that the proxy thread does not learn of would block the other threads until it expires.
    void exchangeLogin({ type: 'release', key: request.key, id: request.id }, nodes);
    return null;
  }

  async #send({ peers, host }: Member, id: string, body: LoginRequest): Promise<LoginReply | null> {
    if (id === this.#node.settings.nodeId) return this.apply(body);
    // Otherwise each refresh would wait for the timeout while a node is down.
    const row = host.state.members.get(id);
    if (!(peers.latest(id)?.reachable ?? row?.alive ?? false)) {
      // In a large cluster, only peers that seem to be down are polled.
      peers.watch(id);
      return null;
    }
    const post = { id, api: row?.api, path: PATH, body, timeoutMs: CALL_TIMEOUT_MS };
    const response = await this.connections.post(post, CALLER).catch(() => null);
    if (response === null) peers.watch(id);
    return isReply(response) ? response : null;
  }
}

function isReply(value: unknown): value is LoginReply {
  const { status, record } = (value ?? {}) as Partial<LoginReply>;
  const hasRecord = typeof record?.version === 'number' && typeof record.sealed === 'string';
  return typeof status === 'string' && (record === null || hasRecord);
}
