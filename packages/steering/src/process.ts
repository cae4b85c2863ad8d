/**
 * The process beside a node. It outlives the node by as long as it takes to take the node's addresses away and to say so; whatever
 * else happens to it, the kernel ends what it held.
 */
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { DnsView, FromSteering, KernelRecall, SteeringView, ToSteering } from '@flotilla/shared';
import { Keeper } from './addresses/keeper.ts';
import { Strays } from './addresses/strays.ts';
import { Anycast } from './bgp/anycast.ts';
import { DnsServer } from './dns/server.ts';
import { sayFarewell } from './farewell.ts';
import { KernelEngine } from './kernel/engine.ts';
import { ASK_MAX_MS } from './kernel/limits.ts';
import { RenewalReader } from './renewal-reader.ts';

const CAP_NET_ADMIN = 12n;
const secret = randomBytes(32).toString('hex');
const secretHash = createHash('sha256').update(secret).digest('hex');
const strays = new Strays();
const renewals = new RenewalReader((message) => process.emit('message', message, undefined));
/** The one that holds, and the last that came. */
let view: SteeringView | null = null;
let newest: SteeringView | null = null;
let keeper: Keeper | null = null;
let anycast: Anycast | null = null;
let dns: DnsServer | null = null;
let kernel: KernelEngine | null = null;
/** Questions to other nodes that have no answer yet. */
const asked = new Map<number, (answer: KernelRecall) => void>();
let questions = 0;

function tell(message: FromSteering): void {
  if (process.connected) process.send?.(message);
}

function report(): void {
  const addresses = keeper?.status() ?? [];
  anycast?.noteHeld(addresses);
  const found = [...(keeper === null ? [] : faults(keeper)), ...(kernel?.faults() ?? []), ...(dns?.faults ?? [])];
  const served = { services: kernel?.status() ?? [], counts: kernel?.counts ?? [], responses: dns?.responses ?? {} };
  tell({ type: 'status', addresses, faults: found, secretHash, neighbors: anycast?.neighbors ?? [], ...served });
  // An address may have come or gone.
  void dns?.look();
}

function faults({ handoverFault, announceFault }: Keeper): string[] {
  const rights = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1] ?? '0';
  const found: string[] = [];
  if (announceFault !== '' && view?.addresses.some(({ mode }) => mode === 'single') === true)
    found.push(`clients are not told when an address moves: ${announceFault}`);
  // What nft says then follows from it.
  if (((BigInt(`0x${rights}`) >> CAP_NET_ADMIN) & 1n) === 0n)
    return ['cannot set addresses: the capability CAP_NET_ADMIN is missing', ...found];
  if (handoverFault !== '') found.push(`connections break when an address moves: nft: ${handoverFault}`);
  if (strays.fault !== '') found.push(`connections break when routers change their ways: nft: ${strays.fault}`);
  return found;
}

function monotonicMs(): number {
  return Number(process.hrtime.bigint() / 1_000n) / 1_000;
}

/** What another node remembers of a listener; the control thread passes it on. */
function ask(node: string, service: string): Promise<KernelRecall> {
  const id = ++questions;
  return new Promise<KernelRecall>((resolve) => {
    asked.set(id, resolve);
    setTimeout(resolve, ASK_MAX_MS, 'silent').unref();
    tell({ type: 'ask', id, node, service });
  }).finally(() => asked.delete(id));
}

async function recall(id: number, service: string): Promise<void> {
  tell({ type: 'recalled', id, memory: (await kernel?.recall(service)) ?? 'none' });
}

/** Whatever comes by an address is to find the rules of the kernel in their place. */
async function prepare(next: SteeringView): Promise<void> {
  kernel ??= new KernelEngine({ node: next.node, nowMs: monotonicMs, onStatus: report, ask });
  const fellows = next.fellows.map(({ id }) => id);
  await kernel.follow(next.services, fellows);
  // The node may have said more meanwhile.
  if (next === newest) follow(next);
}

function follow(next: SteeringView): void {
  const fellowsBefore = view?.fellows.length ?? 0;
  if (view?.hasQuorum === false && next.hasQuorum) kernel?.catchUp();
  view = next;
  anycast ??= new Anycast({
    node: next.node,
    nowMs: monotonicMs,
    onStage: () => keeper?.want(anycast?.addresses() ?? []),
    onStatus: report,
  });
  anycast.follow(next);
  void strays.follow(next);
  if (keeper === null && next.addresses.length === 0) return report();
  if (keeper === null) {
    const onReleased = (token: number, link: string): void => tell({ type: 'released', token, link });
    const created = (keeper = new Keeper({ node: next.node, nowMs: monotonicMs, onReleased, onStatus: report }));
    void created.start().then(() => {
      created.want(anycast?.addresses() ?? []);
      report();
    });
    return;
  }
  keeper.want(anycast.addresses());
  // After a partition, neighbours may have heard somebody else last.
  if (next.fellows.length > fellowsBefore) keeper.announceAll();
  report();
}

function standIn(addresses: readonly string[], untilMs: number): void {
  const isServing = kernel?.status().some(({ fault }) => fault === '') === true;
  if (isServing) void keeper?.standIn(addresses, untilMs);
}

function followDns(next: DnsView | null): void {
  if (next === null) {
    void dns?.close();
    dns = null;
  } else if (dns === null) {
    dns = new DnsServer(next, report);
    void dns.look();
  } else {
    dns.follow(next);
  }
}

async function end(dead: boolean): Promise<never> {
  // At once, so that routers send nothing more to a node that cannot answer.
  newest = null;
  await Promise.all([anycast?.close(), dns?.close(), keeper?.drop(), strays.leave()]);
  if (dead && view !== null) await sayFarewell(view, secret);
  // Until they have heard of the new holder, clients go on sending to this machine, which serves them.
  await kernel?.close(dead);
  process.exit(0);
}

// Signals to the whole group are meant for the node, which then tells this process.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => undefined);
process.on('disconnect', () => void end(true));
process.on('message', (message: ToSteering) => {
  switch (message.type) {
    case 'view':
      newest = message.view;
      renewals.follow(newest.renewalSocket);
      return void prepare(message.view);
    case 'dns':
      return followDns(message.dns);
    case 'renewed':
      if (message.tokens.includes(0)) anycast?.renewed(message.untilMs);
      return keeper?.renewed(message.tokens, message.untilMs);
    case 'stand-in':
      return standIn(message.addresses, message.untilMs);
    case 'recall':
      return void recall(message.id, message.service);
    case 'answer':
      return asked.get(message.id)?.(message.memory);
    case 'closing':
      return void (keeper?.closing() ?? Promise.resolve()).then(() => tell({ type: 'closed' }));
    case 'stop':
      return void end(false);
  }
});
