/** Runs the steering agent on a test machine. The test acts as its node: it sends views and renews leases. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { FromSteering, SteeredAddress, SteeringReport, SteeringView, ToSteering } from '@flotilla/shared';
import { waitFor } from '@flotilla/shared/testing';
import { onTestFinished } from 'vitest';
import type { TestMachine } from './machine.ts';

const ENTRY = new URL('../process.ts', import.meta.url);
const RENEW_EVERY_MS = 250;
/** The lease is long enough to survive stalls on a busy machine. */
const LEASE_MS = 50_000;

export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Creates a view entry for an address to hold. The last number of the IP address becomes its token. */
export function held(address: string, more: Partial<SteeredAddress> = {}): SteeredAddress {
  const token = Number(/(\d+)\//.exec(address)?.[1]);
  return {
    name: `a${token}`,
    address,
    mode: 'single',
    interface: null,
    task: 'hold',
    token,
    formerLink: null,
    isOrphan: false,
    ...more,
  };
}

export class SteeringProcess {
  readonly child: ChildProcess;
  readonly received: FromSteering[] = [];
  /** By token: whether the address was still on the machine when its lease was given back. */
  readonly released = new Map<number, { readonly mac: string; readonly wasPresent: boolean | null }>();
  view: SteeringView;
  isRenewing = true;
  /** Without this, `wasPresent` is null, which saves a command for each release. */
  checksReleases = true;

  /** Starts the agent. `prefix` is a wrapper command for it, such as `env PATH=`. */
  constructor(machine: TestMachine, { node = 'n1', prefix = [] as readonly string[] } = {}) {
    this.view = { node, session: 'aa', addresses: [], peers: [], hasQuorum: true, ca: [], bgp: null, services: [] };
    this.child = fork(ENTRY, [], { execPath: 'nsenter', execArgv: [...machine.enter, ...prefix, process.execPath] });
    this.child.on('message', (message: FromSteering) => {
      this.received.push(message);
      if (message.type !== 'released' || this.released.has(message.token)) return;
      const ip = this.view.addresses.find(({ token }) => token === message.token)?.address.split('/')[0];
      const wasPresent = this.checksReleases ? machine.sh('ip -o addr').includes(` ${ip}/`) : null;
      this.released.set(message.token, { mac: message.link, wasPresent });
    });
    const renewing = setInterval(() => (this.isRenewing ? this.renew(LEASE_MS) : undefined), RENEW_EVERY_MS);
    onTestFinished(async () => {
      clearInterval(renewing);
      await this.kill();
    });
  }

  get status(): SteeringReport | undefined {
    return this.received.findLast((message) => message.type === 'status');
  }

  send(message: ToSteering): void {
    if (this.child.connected) this.child.send(message, () => undefined);
  }

  renew(forMs: number, addresses = this.view.addresses): void {
    this.send({ type: 'renewed', tokens: addresses.map(({ token }) => token), untilMs: monotonicMs() + forMs });
  }

  update(changes: Partial<SteeringView>): void {
    this.view = { ...this.view, ...changes };
    this.send({ type: 'view', view: this.view });
    if (this.isRenewing) this.renew(LEASE_MS);
  }

  want(...addresses: readonly SteeredAddress[]): void {
    this.update({ addresses });
  }

  /** Assigns the addresses, and resolves when the agent reports that it holds them. */
  async hold(...addresses: readonly SteeredAddress[]): Promise<void> {
    this.want(...addresses);
    const isHeld = (wanted: SteeredAddress) =>
      this.status?.addresses.find(({ address }) => address === wanted.address)?.held;
    await waitFor('the addresses to be held', () => addresses.every(isHeld));
  }

  async stop(): Promise<void> {
    this.send({ type: 'stop' });
    await once(this.child, 'exit');
  }

  async kill(): Promise<void> {
    if (this.child.kill('SIGKILL')) await once(this.child, 'exit');
  }
}
