/**
 * Watches one interface for two things that the kernel does not report: that its network is dead although the link is up, and
 * that another machine answers for an address.
 */
import { type Cidr, contains } from '../system/ip.ts';
import type { Link } from '../system/machine.ts';
import { FrameReceiver, sendFrames } from '../system/packet-socket.ts';
import { arpProbe, arpSender, beacon, beaconAddress, ETHER_TYPE_ARP, ETHER_TYPE_BEACON } from './frames.ts';
import { BEACON_EVERY_MS, BEACON_TIMEOUT_MS, PROBE_EVERY_MS, PROBES_COUNT } from './limits.ts';

export type ProbeResult = 'pending' | 'free' | 'taken';

interface Probe {
  result: ProbeResult;
  unansweredCount: number;
  sentMs: number;
}

export interface Watched {
  readonly link: Link;
  /** The virtual addresses that belong on the link, with their networks. */
  readonly addresses: readonly Cidr[];
  /** Those that this node would take without a lease. */
  readonly probed: readonly string[];
}

export class LinkMonitor {
  readonly #arp: FrameReceiver | null;
  readonly #beacons: FrameReceiver | null;
  #probes = new Map<string, Probe>();
  #beaconSentMs = -Infinity;
  /** Null until the first beacon: clouds drop broadcasts, and nodes may be in different networks. */
  #receivedMs: number | null = null;

  constructor(linkIndex: number) {
    this.#arp = FrameReceiver.open(linkIndex, ETHER_TYPE_ARP);
    this.#beacons = FrameReceiver.open(linkIndex, ETHER_TYPE_BEACON);
  }

  isSilent(nowMs: number): boolean {
    return this.#receivedMs !== null && nowMs - this.#receivedMs > BEACON_TIMEOUT_MS;
  }

  probeResult(ip: string): ProbeResult {
    return this.#probes.get(ip)?.result ?? 'pending';
  }

  /** To be called at least once a second. */
  poll(watched: Watched, nowMs: number): void {
    const { link, addresses } = watched;
    const senders = (this.#arp?.receive() ?? []).flatMap((frame) => arpSender(frame) ?? []);
    const ips = new Set(senders.flatMap(({ ip, mac }) => (mac === link.mac ? [] : [ip])));
    const named = new Set(this.#beacons?.receive().map(beaconAddress));
    if (addresses.some(({ ip }) => named.has(ip))) this.#receivedMs = nowMs;
    // With two nodes, both miss the other's beacons. ARP of other machines then shows which one is still connected.
    const isQuiet = this.#receivedMs !== null && nowMs - this.#receivedMs > 2 * BEACON_EVERY_MS;
    if (isQuiet && ips.values().some((ip) => addresses.some((network) => contains(network, ip))))
      this.#receivedMs = nowMs;
    const [first] = addresses;
    if (first !== undefined && link.isUp && nowMs - this.#beaconSentMs >= BEACON_EVERY_MS) {
      this.#beaconSentMs = nowMs;
      sendFrames(link.index, [beacon(first.ip, link.mac)]);
    }
    this.#probe(watched, ips, nowMs);
  }

  close(): void {
    this.#arp?.close();
    this.#beacons?.close();
  }

  #probe({ link, probed }: Watched, answered: ReadonlySet<string>, nowMs: number): void {
    const fresh = (): Probe => ({ result: 'pending', unansweredCount: 0, sentMs: -Infinity });
    this.#probes = new Map(probed.map((ip) => [ip, this.#probes.get(ip) ?? fresh()]));
    for (const [ip, probe] of this.#probes) {
      if (answered.has(ip)) [probe.result, probe.unansweredCount] = ['taken', 0];
      if (nowMs - probe.sentMs < PROBE_EVERY_MS) continue;
      if (probe.unansweredCount >= PROBES_COUNT) probe.result = 'free';
      probe.sentMs = nowMs;
      // A probe that could not be sent, or whose reply could not be received, proves nothing.
      const isSent = this.#arp !== null && link.isUp && sendFrames(link.index, [arpProbe(ip, link.mac)]) === null;
      probe.unansweredCount = isSent ? probe.unansweredCount + 1 : 0;
    }
  }
}
