/** Disruptions that administrators and other programs cause on a `Lan` machine while a node is running on it. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lan } from './lan.ts';
import type { SeededRandom } from './random.ts';

export type MachineEvent = (lan: Lan, name: string, random: SeededRandom) => void | Promise<void>;

export const MACHINE_EVENTS: Readonly<Record<string, MachineEvent>> = {
  'the firewall is reloaded': (lan, name) => void lan.shell(name, 'nft flush ruleset'),

  'the interface is created again': (lan, name) => {
    lan.shell(name, 'ip link del eth0');
    lan.connect(name);
  },

  'the MAC address changes': (lan, name, random) => {
    const bytes = Array.from({ length: 5 }, () => random.integer(16, 255).toString(16));
    lan.shell(name, `ip link set eth0 address 02:${bytes.join(':')}`);
  },

  'the network manager reapplies the addresses': async (lan, name, random) => {
    lan.shell(name, 'ip addr flush dev eth0 scope global');
    await sleep(random.integer(0, 1_500));
    lan.assignAddresses(name, 'valid_lft 3600 preferred_lft 3600');
  },

  // As on an overcommitted host: all processes, the steering process included, get short slices of CPU time.
  'the machine is starved of CPU time': async (lan, name, random) => {
    for (let count = 0; count < 3; count++) {
      lan.signalAll(name, 'SIGSTOP');
      await sleep(random.integer(100, 2_000));
      lan.signalAll(name, 'SIGCONT');
      await sleep(random.integer(5, 50));
    }
  },
};
