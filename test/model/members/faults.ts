/** The faults that strike the holder of the virtual address, and the harm that each may cause. */
import type { SimulatedNode } from './node.ts';

export type Symptom =
  | 'two holders'
  | 'no holder'
  | 'the address has not moved'
  | 'the address has moved'
  | 'no writes'
  | 'a new term'
  | 'requests go to a backend that is down'
  | 'the node is ready'
  | 'the node is out of service'
  | 'another node is out of service';

export interface Target {
  readonly node: SimulatedNode;
  readonly leader: SimulatedNode;
  readonly others: readonly SimulatedNode[];
}

export interface Fault {
  readonly inject: (target: Target) => void;
  /** The role of the holder. By default, there is a scenario for each. With `either`, the seed chooses one. */
  readonly role?: 'leader' | 'follower' | 'either';
  readonly lastsMs: number;
  /** If set, the address prefers the node, and the fault strikes this many times, with pauses in which the node recovers. */
  readonly roundsCount?: number;
  /** The pause after a round that has moved the address. By default, a node gets it back after its first failure. */
  readonly pauseMs?: number;
  /** How long each symptom may last without a break. Symptoms that are not listed are allowed. */
  readonly limitsMs: Partial<Record<Symptom, number>>;
  /** How often the address may move, including its return. The default is never. */
  readonly movesMaxCount?: number;
  /** How often connections may break. The default is never. */
  readonly breaksMaxCount?: number;
}

const ALWAYS = { 'two holders': 0, 'another node is out of service': 0 };
const KEEPS_ADDRESS = { ...ALWAYS, 'no holder': 0, 'the address has moved': 0 };
const STAYS = { ...KEEPS_ADDRESS, 'a new term': 0, 'the node is out of service': 0 };
const GIVES_WAY = { ...ALWAYS, 'no writes': 4_000, 'no holder': 4_000, 'the address has not moved': 5_000 };
/** This includes a second in which the checks find that the backend is down. */
const FOLLOWS_CHECKS = { 'requests go to a backend that is down': 6_000 };
const FAILURE_MS = 9_000;
const RESTART_EVERY_MS = 5_000;
/** How long the backends are stopped each time. The short restarts fall between the checks of some nodes. */
const RESTARTS_MS = [250, 250, 250, 2_000, 2_000];
/** The second move is the return to a preferred node, which breaks nothing. */
const LOSES_CONNECTIONS = { movesMaxCount: 2, breaksMaxCount: 1 };
/** The address returns after the first failure, but not after the second. */
const REPEATED = {
  role: 'either',
  lastsMs: 6_000,
  roundsCount: 3,
  limitsMs: { ...ALWAYS, 'no holder': 4_000 },
  movesMaxCount: 3,
} as const;
const SLOW = { role: 'either', lastsMs: 20_000, roundsCount: 1, limitsMs: { 'two holders': 0 } } as const;

function cut(from: readonly SimulatedNode[], to: readonly SimulatedNode[]): void {
  for (const receiver of to) for (const sender of from) receiver.machine.drops.add(sender.machine);
}

function block({ thread }: SimulatedNode): void {
  thread.loop.pause(false);
}

/** Blocks the control thread with announced work, which ends when the thread continues. */
function work(node: SimulatedNode): void {
  node.thread.post(node.thread.enter(() => node.host.announceBusy()));
  block(node);
}

function hangDisk({ node }: Target): void {
  node.isDiskHung = true;
}

function freeze({ node, others }: Target): void {
  for (const { loop } of node.machine.threads) loop.pause(false);
  cut([node], others);
  cut(others, [node]);
}

export const FAULTS: Readonly<Record<string, Fault>> = {
  'the disk hangs': {
    inject: hangDisk,
    lastsMs: FAILURE_MS,
    limitsMs: { ...GIVES_WAY, ...FOLLOWS_CHECKS, 'the node is ready': 5_000 },
    movesMaxCount: 1,
  },
  'all disks hang': {
    inject({ node, others }) {
      for (const each of [node, ...others]) each.isDiskHung = true;
    },
    lastsMs: FAILURE_MS,
    limitsMs: { ...KEEPS_ADDRESS, ...FOLLOWS_CHECKS, 'the node is out of service': 0 },
  },
  // The holder notices its own disk after 2.5 s. Its latest polls then still show peers that make progress.
  'the other disks hang just before the handover': {
    inject({ node, others }) {
      const { world, random } = node.machine;
      node.isDiskHung = true;
      world.after(random.between(2_000, 2_400), () => {
        for (const other of others) other.isDiskHung = true;
      });
    },
    lastsMs: FAILURE_MS,
    limitsMs: { ...KEEPS_ADDRESS, ...FOLLOWS_CHECKS, 'the node is out of service': 0 },
  },
  'the node receives nothing': {
    inject: ({ node, others }) => cut(others, [node]),
    lastsMs: FAILURE_MS,
    limitsMs: { ...GIVES_WAY, ...FOLLOWS_CHECKS },
    ...LOSES_CONNECTIONS,
  },
  'the node receives nothing from the leader': {
    inject: ({ node, leader }) => cut([leader], [node]),
    role: 'follower',
    lastsMs: FAILURE_MS,
    limitsMs: { ...GIVES_WAY, ...FOLLOWS_CHECKS, 'the address has not moved': 7_000, 'a new term': 0 },
    ...LOSES_CONNECTIONS,
  },
  'the node cannot send': {
    inject: ({ node, others }) => cut([node], others),
    lastsMs: FAILURE_MS,
    limitsMs: { ...GIVES_WAY, ...FOLLOWS_CHECKS },
    ...LOSES_CONNECTIONS,
  },
  'the machine freezes during a large change': {
    inject(target) {
      work(target.node);
      target.node.machine.world.after(50, () => freeze(target));
    },
    lastsMs: FAILURE_MS,
    limitsMs: GIVES_WAY,
    ...LOSES_CONNECTIONS,
  },
  'the machine freezes after it has replicated a large entry': {
    inject(target) {
      const { thread, host, machine } = target.node;
      // Only the size matters, so the state machine may reject the entry.
      thread.post(() => host.raft.propose(new Uint8Array(8 * 1024 * 1024)).catch(() => undefined));
      machine.world.after(100, () => freeze(target));
    },
    role: 'leader',
    lastsMs: FAILURE_MS,
    limitsMs: { ...GIVES_WAY, 'no writes': 3_000 },
    ...LOSES_CONNECTIONS,
  },
  // The proxy threads still serve the address, so moving it is less urgent.
  'the control thread hangs': {
    inject: ({ node }) => block(node),
    lastsMs: 14_000,
    limitsMs: { ...GIVES_WAY, 'the address has not moved': 13_000 },
    ...LOSES_CONNECTIONS,
  },
  'the control thread is blocked briefly': { inject: ({ node }) => block(node), lastsMs: 1_500, limitsMs: STAYS },
  'the control thread is blocked repeatedly': {
    inject({ node }) {
      const { world, random } = node.machine;
      for (let atMs = 0; atMs < 7_000; atMs += 700) {
        world.after(atMs + random.between(20, 60), () => block(node));
        world.after(atMs + 700, () => node.thread.loop.resume());
      }
    },
    lastsMs: 7_000,
    limitsMs: STAYS,
  },
  'the control thread waits for a CPU': {
    inject({ node }) {
      node.machine.isStarved = true;
      block(node);
    },
    lastsMs: 4_000,
    limitsMs: STAYS,
  },
  'the node prepares a large change': { inject: ({ node }) => work(node), lastsMs: 4_000, limitsMs: STAYS },
  'the followers apply a large change': {
    inject: ({ others }) => others.forEach(work),
    role: 'leader',
    lastsMs: 4_000,
    limitsMs: STAYS,
  },
  'starved nodes apply a large change': {
    inject({ node, others }) {
      for (const each of [node, ...others]) {
        each.machine.isStarved = true;
        work(each);
      }
    },
    role: 'leader',
    lastsMs: 25_000,
    limitsMs: STAYS,
  },
  'all nodes apply a large change': {
    inject: ({ node, others }) => [node, ...others].forEach(work),
    role: 'follower',
    lastsMs: 15_000,
    limitsMs: STAYS,
  },
  // The nodes check at different moments, so they see a backend stop and return at different times, or not at all.
  'the backends restart repeatedly': {
    inject({ node, others }) {
      const { world, random } = node.machine;
      const setStopped = (isStopped: boolean) => (): void => {
        for (const each of [node, ...others]) each.lacksBackends = isStopped;
      };
      for (const [at, stoppedMs] of RESTARTS_MS.entries()) {
        const startMs = at * RESTART_EVERY_MS + random.between(0, 500);
        world.after(startMs, setStopped(true));
        world.after(startMs + stoppedMs, setStopped(false));
      }
    },
    lastsMs: RESTARTS_MS.length * RESTART_EVERY_MS,
    limitsMs: STAYS,
  },
  'the node loses its backends, and then the disk of its successor hangs': {
    inject({ node, others }) {
      node.lacksBackends = true;
      node.machine.world.after(6_000, () => {
        for (const other of others) other.isDiskHung = other.agent.holds;
      });
    },
    role: 'either',
    lastsMs: 6_000 + FAILURE_MS,
    limitsMs: { 'two holders': 0, 'no holder': 4_000, 'the address has not moved': 5_000 },
    movesMaxCount: 3,
  },
  'the disk hangs repeatedly': { ...REPEATED, inject: hangDisk, movesMaxCount: 1 },
  'the disk hangs, and the address returns': {
    ...REPEATED,
    inject: hangDisk,
    roundsCount: 1,
    pauseMs: 38_000,
    movesMaxCount: 2,
  },
  'the machine freezes repeatedly': { ...REPEATED, inject: freeze, breaksMaxCount: 2 },
  'the node repeatedly cannot send': {
    ...REPEATED,
    inject: ({ node, others }) => cut([node], others),
    breaksMaxCount: 2,
  },
  // Some writes count as a stall and others do not, so the node keeps failing and recovering.
  'the disk is slow': { ...SLOW, inject: ({ node }) => void (node.diskDelayMaxMs = 5_000), movesMaxCount: 1 },
  'all disks are slow': {
    ...SLOW,
    inject({ node, others }) {
      for (const each of [node, ...others]) each.diskDelayMaxMs = 2_000;
    },
  },
  'the links are slow': {
    ...SLOW,
    inject: ({ node: { machine } }) => void (machine.sendDelayMs = machine.random.between(50, 250)),
  },
};

export function repair(node: SimulatedNode): void {
  node.isDiskHung = node.lacksBackends = node.machine.isStarved = false;
  node.diskDelayMaxMs = node.machine.sendDelayMs = 0;
  node.machine.drops.clear();
  for (const { loop } of node.machine.threads) loop.resume();
}
