/** Controls the containers of the Compose project in which this process runs, through the Docker Engine API. */
import { request } from 'node:http';
import type { IncomingMessage } from 'node:http';
import { hostname } from 'node:os';
import { text } from 'node:stream/consumers';
import { freeze } from './freezer.ts';

const SOCKET = '/var/run/docker.sock';
const ENGINE_TIMEOUT_MS = 60_000;
const PROJECT_LABEL = 'com.docker.compose.project';
const SERVICE_LABEL = 'com.docker.compose.service';

interface Endpoint {
  readonly IPAddress: string;
  readonly Aliases: readonly string[] | null;
}

interface Details {
  readonly Id: string;
  readonly Name: string;
  readonly Config: { readonly Labels: Readonly<Record<string, string>> };
  readonly State: { readonly Status: string; readonly StartedAt: string };
  readonly NetworkSettings: { readonly Networks: Readonly<Record<string, Endpoint>>; readonly Ports: object };
}

/** The other fields of an endpoint are assigned by the engine. */
const ENDPOINT_SETTINGS = new Set(['Aliases', 'IPAMConfig', 'Links', 'DriverOpts', 'GwPriority']);

/** Paths have no API version, because old and new engines have none in common. */
async function engine(method: string, path: string, body?: object): Promise<string> {
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    const headers = { 'content-type': 'application/json' };
    const signal = AbortSignal.timeout(ENGINE_TIMEOUT_MS);
    request({ socketPath: SOCKET, method, path, headers, signal, agent: false }, resolve)
      .on('error', (error) => reject(new Error(`Cannot use Docker: ${error.message}. Check DOCKER_SOCKET.`)))
      .end(JSON.stringify(body));
  });
  const result = (await text(response)).trim();
  if ((response.statusCode ?? 0) >= 400) throw new Error(`Docker refused ${method} ${path}: ${result}`);
  return result;
}

const inspect = async (id: string): Promise<Details> => JSON.parse(await engine('GET', `/containers/${id}/json`));

function describe({ State, NetworkSettings }: Details): string {
  const networks = Object.entries(NetworkSettings.Networks);
  const aliases = networks.map(([name, { Aliases }]) => [name, ...new Set(Aliases?.toSorted())]);
  return JSON.stringify([State.Status, aliases, NetworkSettings.Ports]);
}

export class Container {
  readonly service: string;
  /** Clients use the address, because Docker passes the name of a stopped container on to outside DNS servers. */
  address: string;
  readonly #found: Details;
  readonly #network: string;
  /** Null while the test has killed the container. */
  #startedAt: string | null;

  constructor(service: string, found: Details, network: string) {
    this.service = service;
    this.#found = found;
    this.#network = network;
    this.#startedAt = found.State.StartedAt;
    this.address = found.NetworkSettings.Networks[network]?.IPAddress ?? '';
  }

  async inject(action: 'kill' | 'pause' | 'disconnect'): Promise<void> {
    const { Id, NetworkSettings } = this.#found;
    if (action === 'pause') return freeze(() => engine('POST', `/containers/${Id}/pause`));
    if (action === 'kill') {
      this.#startedAt = null;
      await engine('POST', `/containers/${Id}/kill`);
      return;
    }
    for (const network of Object.keys(NetworkSettings.Networks))
      await engine('POST', `/networks/${network}/disconnect`, { Container: Id });
  }

  /** Undoes any fault, including one that was injected only in part. */
  async restore(): Promise<void> {
    const { Id } = this.#found;
    const { State, NetworkSettings } = await inspect(Id);
    if (State.Status !== 'running')
      await engine('POST', `/containers/${Id}/${State.Status === 'paused' ? 'unpause' : 'start'}`);
    for (const [network, endpoint] of Object.entries(this.#found.NetworkSettings.Networks)) {
      if (network in NetworkSettings.Networks) continue;
      const EndpointConfig = Object.fromEntries(Object.entries(endpoint).filter(([key]) => ENDPOINT_SETTINGS.has(key)));
      await engine('POST', `/networks/${network}/connect`, { Container: Id, EndpointConfig });
    }
    this.#startedAt ??= (await inspect(Id)).State.StartedAt;
    await this.updateAddress();
  }

  /** True after a restart that the test did not cause. Docker's restart policy would otherwise hide a crash. */
  async hasRestarted(): Promise<boolean> {
    return (await inspect(this.#found.Id)).State.StartedAt !== this.#startedAt;
  }

  /** A container can get another address whenever it starts or is connected. */
  async updateAddress(): Promise<void> {
    this.address = (await inspect(this.#found.Id)).NetworkSettings.Networks[this.#network]?.IPAddress || this.address;
  }

  /** Rejects unless the state, network aliases and published ports are those from before the test. */
  async expectAsFound(): Promise<void> {
    const now = await inspect(this.#found.Id);
    if (describe(now) !== describe(this.#found))
      throw new Error(`${this.service} was ${describe(this.#found)} and is ${describe(now)}`);
  }

  /** Runs a command in the container, which works even without a network, and returns its output. */
  async exec(...Cmd: readonly string[]): Promise<string> {
    // With a terminal, the engine sends the output without framing.
    const options = { Cmd, AttachStdout: true, Tty: true };
    const { Id } = JSON.parse(await engine('POST', `/containers/${this.#found.Id}/exec`, options)) as { Id: string };
    return engine('POST', `/exec/${Id}/start`, { Tty: true });
  }
}

/** Rejects if another chaos test is running, or with the commands that repair the containers that are out of order. */
export async function findContainers(services: readonly string[]): Promise<Container[]> {
  const own = await inspect(hostname());
  const { [PROJECT_LABEL]: project, [SERVICE_LABEL]: ownService } = own.Config.Labels;
  const [network = ''] = Object.keys(own.NetworkSettings.Networks);
  if (project === undefined) throw new Error('This is not a Compose service. Run: docker compose run --rm chaos');
  const list = async (all: boolean, ...labels: string[]): Promise<string[]> => {
    const filters = encodeURIComponent(JSON.stringify({ label: [`${PROJECT_LABEL}=${project}`, ...labels] }));
    const items = JSON.parse(await engine('GET', `/containers/json?all=${all}&filters=${filters}`)) as { Id: string }[];
    return items.map(({ Id }) => Id);
  };

  const other = (await list(false, `${SERVICE_LABEL}=${ownService}`)).find((id) => id !== own.Id);
  if (other !== undefined)
    throw new Error(`Another chaos test is running. Wait for it, or run: docker stop ${other.slice(0, 12)}`);

  const containers: Container[] = [];
  const problems: string[] = [];
  for (const service of services) {
    const [id, ...more] = await list(true, `${SERVICE_LABEL}=${service}`, 'com.docker.compose.oneoff=False');
    if (id === undefined) throw new Error(`${project} has no container ${service}. Run: docker compose up --detach`);
    const found = await inspect(id);
    const [name, status] = [found.Name.slice(1), found.State.Status];
    if (more.length > 0) problems.push(`${service} has several containers. Scale it to one.`);
    if (status !== 'running')
      problems.push(`${service} is ${status}. Run: docker ${status === 'paused' ? 'unpause' : 'start'} ${name}`);
    if (!(network in found.NetworkSettings.Networks))
      problems.push(`${service} is disconnected. Run:\n  docker network connect --alias ${service} ${network} ${name}`);
    // After a failed attempt to connect a container, the engine refuses further attempts.
    else if (status === 'running' && found.NetworkSettings.Networks[network]?.IPAddress === '')
      problems.push(`${service} has no address. Run: docker compose up --detach --force-recreate ${service}`);
    containers.push(new Container(service, found, network));
  }
  if (problems.length > 0) throw new Error(problems.join('\n'));
  return containers;
}
