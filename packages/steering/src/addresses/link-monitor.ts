/**
 * Watches one interface for two things that the kernel does not report: that its network is dead although the link is
 * up, and that another machine answers for an address.
 */
import { randomInt } from 'node:crypto';
import { type Cidr, contains, isV6 } from '../system/ip.ts';
import type { Link } from '../system/machine.ts';
import { FrameReceiver, sendFrames } from '../system/packet-socket.ts';
import { DiscoveryReceiver } from './discovery-receiver.ts';
import {
  arpProbe,
  type ArpSender,
  arpSender,
  ETHER_TYPE_ARP,
  ETHER_TYPE_NODE,
  NEIGHBOR_ADVERTISEMENT,
  NEIGHBOR_SOLICITATION,
  neighborProbe,
  nodeFrame,
  nodeFrameText,
} from './frames.ts';
import { BEACON_EVERY_MS, BEACON_TIMEOUT_MS, PROBE_EVERY_MS, PROBES_COUNT } from './limits.ts';
import { Rivals } from './rivals.ts';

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
  /** The addresses that this node wants to take without a lease, and must probe first. */
  readonly probed: readonly string[];
  /** The addresses that this node holds, and that no other machine should claim. */
  readonly defended: readonly string[];
  /** The MAC addresses of this machine. A second interface on the same network also replies for its addresses. */
  readonly ownMacs: readonly string[];
}

export class LinkMonitor {
  /** The addresses that another machine has used since the previous poll. */
  claimed: ReadonlySet<string> = new Set();
  readonly rivals = new Rivals();
  readonly #arp: FrameReceiver | null;
  readonly #beacons: FrameReceiver | null;
  readonly #solicitations: DiscoveryReceiver;
  readonly #advertisements: DiscoveryReceiver;
  #probes = new Map<string, Probe>();
  #beaconSentMs = -Infinity;
  /**
   * When the link last showed traffic. Null until the first beacon: clouds drop broadcasts, and peers may be elsewhere.
   */
  #receivedMs: number | null = null;

  constructor(linkIndex: number) {
    this.#arp = FrameReceiver.open(linkIndex, ETHER_TYPE_ARP);
    this.#beacons = FrameReceiver.open(linkIndex, ETHER_TYPE_NODE);
    this.#solicitations = new DiscoveryReceiver(linkIndex, NEIGHBOR_SOLICITATION);
    this.#advertisements = new DiscoveryReceiver(linkIndex, NEIGHBOR_ADVERTISEMENT);
  }

  isSilent(nowMs: number): boolean {
    return this.#receivedMs !== null && nowMs - this.#receivedMs > BEACON_TIMEOUT_MS;
  }

  probeResult(ip: string): ProbeResult {
    return this.#probes.get(ip)?.result ?? 'pending';
  }

  /** Reads received frames and sends due beacons and probes. Must be called at least once a second. */
  poll(watched: Watched, nowMs: number): void {
    const { link, addresses } = watched;
    const senders = (this.#arp?.receive() ?? []).flatMap((frame) => arpSender(frame) ?? []);
    const ips = new Set(senders.flatMap(({ ip, mac }) => (mac === link.mac ? [] : [ip])));
    for (const ip of this.#advertisements.targets(link.mac)) ips.add(ip);
    const solicited = this.#solicitations.targets(link.mac);
    const texts = new Set(this.#beacons?.receive().map(nodeFrameText));
    this.claimed = new Set(addresses.flatMap(({ ip }) => (ips.has(ip) || texts.has(`claim ${ip}`) ? [ip] : [])));
    if (addresses.some(({ ip }) => texts.has(`beacon ${ip}`))) this.#receivedMs = nowMs;
    // With two nodes, both miss the other's beacons. ARP and neighbor discovery of other machines then show which one
    // is still connected.
    const isQuiet = this.#receivedMs !== null && nowMs - this.#receivedMs > 2 * BEACON_EVERY_MS;
    const ipv6 = isQuiet ? addresses.map(({ ip }) => ip).filter(isV6) : [];
    if (ipv6.length > 0 && this.#solicitations.open()) this.#solicitations.join(ipv6);
    if (isQuiet && [...ips, ...solicited].some((ip) => addresses.some((network) => contains(network, ip))))
      this.#receivedMs = nowMs;
    const [first] = addresses;
    if (first !== undefined && link.isUp && nowMs - this.#beaconSentMs >= BEACON_EVERY_MS) {
      this.#beaconSentMs = nowMs;
      sendFrames(link.index, [nodeFrame('beacon', first.ip, link.mac)]);
    }
    this.#probe(watched, nowMs);
    this.#watchRivals(watched, senders, nowMs);
  }

  close(): void {
    this.#arp?.close();
    this.#beacons?.close();
    this.#solicitations.close();
    this.#advertisements.close();
  }

  #watchRivals({ link, defended, ownMacs }: Watched, senders: readonly ArpSender[], nowMs: number): void {
    const others = senders.filter(({ mac }) => !ownMacs.includes(mac));
    this.rivals.observe(
      defended.filter((ip) => !isV6(ip)),
      others,
      nowMs,
    );
    const probes = this.rivals.takeProbes(nowMs).map((ip) => arpProbe(ip, link.mac));
    if (probes.length > 0 && link.isUp) sendFrames(link.index, probes);
  }

  #probe({ link, probed }: Watched, nowMs: number): void {
    // A random number of extra probes keeps two nodes from repeatedly taking the address at the same moment.
    const newProbe = (): Probe => ({ result: 'pending', unansweredCount: -randomInt(PROBES_COUNT), sentMs: -Infinity });
    this.#probes = new Map(probed.map((ip) => [ip, this.#probes.get(ip) ?? newProbe()]));
    for (const [ip, probe] of this.#probes) {
      if (this.claimed.has(ip)) [probe.result, probe.unansweredCount] = ['taken', 0];
      if (nowMs - probe.sentMs < PROBE_EVERY_MS) continue;
      if (probe.unansweredCount >= PROBES_COUNT) probe.result = 'free';
      probe.sentMs = nowMs;
      // A probe that could not be sent, or whose reply could not be received, proves nothing.
      const canReceive = isV6(ip) ? this.#advertisements.open() : this.#arp !== null;
      const frame = isV6(ip) ? neighborProbe(ip, link.mac) : arpProbe(ip, link.mac);
      const isSent = canReceive && link.isUp && sendFrames(link.index, [frame]) === null;
      probe.unansweredCount = isSent ? probe.unansweredCount + 1 : 0;
    }
  }
}
