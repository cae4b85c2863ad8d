/** Tests whether this machine can carry out a steering configuration, with the rules of the steering process. */
import { errorText, type SteeringNeed, type SteeringProblem } from '@flotilla/shared';
import { checkAnnouncements } from './addresses/announcer.ts';
import { gateRules } from './addresses/gate-rules.ts';
import { readPassword } from './bgp/connect.ts';
import { dnsPortError } from './dns/server.ts';
import { backendLink, forwardingObstacle } from './kernel/topology.ts';
import { isV6, parseCidr } from './system/ip.ts';
import { linkFor, linkNamed, LOOPBACK_INDEX, type Machine, networksOf, NO_ROUTING } from './system/machine.ts';
import { hasNetAdmin } from './system/network.ts';
import { nftScript } from './system/nft-table.ts';
import { type NftError, runNft } from './system/nft.ts';
import { readAddresses, readLinks, tagOf } from './system/rtnetlink.ts';

const NFT_TIMEOUT_MS = 2_000;

export interface CheckedNode {
  readonly nodeId: string;
  readonly bindAddress: string;
  readonly portOffset: number;
}

type Need<K> = Extract<SteeringNeed, { kind: K }>;
type Result = SteeringProblem | null;

const problem = (effect: string, reason: string | null, isFatal = true): Result =>
  reason === null ? null : { message: `${effect}: ${reason}`, isFatal };

export async function checkNeeds(node: CheckedNode, needs: readonly SteeringNeed[]): Promise<Result[]> {
  const check = new MachineCheck(node);
  const results: Result[] = [];
  for (const need of needs)
    results.push(await check.run(need).catch((error: unknown) => problem('not checked', errorText(error), false)));
  return results;
}

/** Reads the network and runs `nft` at most once, and only if a need depends on it. */
class MachineCheck {
  readonly #node: CheckedNode;
  #snapshot: Machine | undefined;
  #nft: Promise<NftError | null> | undefined;

  constructor(node: CheckedNode) {
    this.#node = node;
  }

  async run(need: SteeringNeed): Promise<Result> {
    switch (need.kind) {
      case 'address':
        return this.#address(need);
      case 'short-lease': {
        const effect = 'cannot hold addresses with a leaseMs below 1500';
        return (await this.#rules(effect)) ?? problem(effect, checkAnnouncements());
      }
      case 'dns': {
        const message = await dnsPortError(this.#node.bindAddress, need.port + this.#node.portOffset);
        return message === null ? null : { message, isFatal: true };
      }
      case 'bgp':
        return problem('cannot connect to this neighbor', await this.#bgpObstacle(need));
      case 'kernel': {
        const effect = 'cannot use the kernel engine';
        return (await this.#rules(effect)) ?? problem(effect, this.#kernelObstacle(need));
      }
    }
  }

  get #machine(): Machine {
    if (this.#snapshot !== undefined) return this.#snapshot;
    const current = { links: readLinks(), addresses: readAddresses(tagOf(this.#node.nodeId)) };
    return (this.#snapshot = { ...current, ...NO_ROUTING, networks: networksOf(current) });
  }

  /** With `--check`, the kernel validates the rules of the lease gate and then discards them. */
  async #rules(effect: string, isFatal = true): Promise<Result> {
    const error = await (this.#nft ??= runNft(['--check', '-f', '-'], {
      input: nftScript('flotilla__check', gateRules(true), {}),
      timeoutMs: NFT_TIMEOUT_MS,
    }));
    if (error?.code === 'timeout') throw new Error(error.message);
    return problem(effect, error?.message ?? null, isFatal);
  }

  async #address(need: Need<'address'>): Promise<Result> {
    const effect = `cannot hold ${need.isRange ? 'addresses of this range' : need.address}`;
    const moves = 'when the address moves';
    return (
      problem(effect, this.#addressObstacle(need)) ??
      (await this.#rules(need.isRange ? effect : `connections break ${moves}`, need.isRange)) ??
      problem(`clients are not notified ${moves}`, need.mode === 'single' ? checkAnnouncements() : null, false)
    );
  }

  #addressObstacle({ address, mode, interface: name, isRange }: Need<'address'>): string | null {
    if (process.platform !== 'linux') return 'virtual addresses need Linux';
    if (this.#node.portOffset !== 0) return 'the node has a portOffset';
    if (!hasNetAdmin()) return 'the capability CAP_NET_ADMIN is missing';
    const [machine, cidr] = [this.#machine, parseCidr(address)];
    const isForeign = machine.addresses.some(
      ({ ip, owner, linkIndex }) => ip === cidr.ip && owner === 'machine' && linkIndex !== LOOPBACK_INDEX,
    );
    if (isForeign && !isRange) return 'another program has it on this machine';
    const device = mode === 'anycast' ? 'lo' : name;
    const link = device === null ? linkFor(machine, cidr) : linkNamed(machine, device);
    if (link === null) return `no interface ${device ?? 'has a network that contains it'}`;
    if (!link.isUp) return `interface ${link.name} is down`;
    return isV6(address) && !link.hasIpv6 ? `IPv6 is disabled on ${link.name} (sysctl disable_ipv6)` : null;
  }

  async #bgpObstacle({ interface: name, passwordFile }: Need<'bgp'>): Promise<string | null> {
    if (name !== null && linkNamed(this.#machine, name) === null) return `no interface ${name}`;
    return passwordFile === null ? null : readPassword(passwordFile).then(() => null, errorText);
  }

  #kernelObstacle({ backends, isRouted }: Need<'kernel'>): string | null {
    for (const ip of backends) {
      const obstacle = forwardingObstacle(isRouted, isV6(ip)) ?? backendLink(this.#machine, ip, ip).obstacle;
      if (obstacle !== null) return obstacle;
    }
    return null;
  }
}
