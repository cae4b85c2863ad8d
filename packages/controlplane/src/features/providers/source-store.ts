/** Stores the resources and the condition of one provider, or of one node's instance of it. */
import { isDeepStrictEqual } from 'node:util';
import { markAdmitted } from '../../host/admitted.ts';
import type { ClusterHost } from '../../host/cluster-host.ts';
import type { Sealing } from '../../secrets/seal-draft.ts';
import { allocationsOf } from '../configuration/state/index.ts';
import type { Outcome } from './provider.ts';
import type { Batch, Handover, ResourceStore } from './resource-store.ts';
import type { Source, Submission } from './state/commands.ts';
import { readListenerFailures } from './state/listener-failures.ts';
import { isSameSource, readRejections, readSubmissions, resourceKey } from './state/reads.ts';
import { type Report, sourceKey } from './state/reports.ts';
import { addressRank } from './state/requested-addresses.ts';
import type { Resource, ResourceKey } from './state/resources.ts';
import type { Claim } from './state/tables.ts';
import { checkSubmission, sealResource } from './submission.ts';

export class SourceStore implements ResourceStore<Resource> {
  readonly #host: ClusterHost;
  readonly #source: Source;
  readonly #sealing: Sealing;
  #sealed = new WeakMap<Resource, Submission>();
  readonly #checked = new WeakMap<Submission, Submission>();
  /** The encryption key of the cached submissions. */
  #keyId: string | null = null;

  constructor(host: ClusterHost, source: Source, sealing: Sealing) {
    this.#host = host;
    this.#source = source;
    this.#sealing = sealing;
  }

  keys(): ResourceKey[] {
    return readSubmissions(this.#host.state, this.#source);
  }

  has(key: ResourceKey): boolean {
    return this.#claim(key) !== undefined;
  }

  sortKeyOf({ kind, value }: Resource): string {
    if (kind === 'address') return String(addressRank(value));
    return kind === 'route' ? value.order : '';
  }

  orderOf({ kind, name }: ResourceKey): string | undefined {
    return kind === 'route' ? this.#host.state.providedRoutes.get(name)?.order : undefined;
  }

  pendingBytes(resource: Resource): number {
    if (this.#claim(resource)?.fingerprint === this.#seal(resource).fingerprint) return 0;
    return JSON.stringify(this.#check(resource)).length;
  }

  handover({ kind, value }: Resource): Handover | undefined {
    if (kind !== 'address') return undefined;
    const { state } = this.#host;
    const name = allocationsOf(state).allocated.find(({ ip }) => ip === (value.required ?? value.preferred))?.name;
    if (name === undefined) return undefined;
    const listeners = [...state.listeners.entries()].filter(([, { addresses }]) => addresses?.includes(name));
    return { from: { kind, name }, users: listeners.map(([listener]) => ({ kind: 'listener', name: listener })) };
  }

  async commit({ put, removed }: Batch<Resource>): Promise<void> {
    const submissions = put.map((resource) => this.#check(resource));
    await this.#host.proposeOwn(
      markAdmitted({ type: 'provider.update', ...this.#source, put: submissions, remove: removed }),
    );
  }

  async report(report: Report): Promise<void> {
    const row = this.#host.state.providerReports.get(sourceKey(this.#source));
    if (row !== undefined && isDeepStrictEqual(row, { ...row, ...report })) return;
    await this.#host.proposeOwn({ type: 'provider.report', ...this.#source, ...report });
  }

  async confirm(origin: string): Promise<void> {
    const { state } = this.#host;
    const row = state.providerReports.get(sourceKey(this.#source));
    if (row?.node === undefined) return;
    const { condition, error, problems } = row;
    await this.report({ condition, error, problems, listing: { origin, term: this.#host.status().term } });
  }

  outcome(): Outcome {
    const { state } = this.#host;
    const rejected = readRejections(state, this.#source).map(({ kind, name, object, reason }) => ({
      kind,
      name,
      object,
      reason,
    }));
    const unbound = [...readListenerFailures(state)].flatMap(([name, reason]) => {
      const object = this.#claim({ kind: 'listener', name })?.object;
      return object === undefined ? [] : ({ kind: 'listener', name, object, reason, isUnbound: true } as const);
    });
    const { allocated, released } = allocationsOf(state);
    const own = allocated.filter(({ name }) => this.has({ kind: 'address', name }));
    return {
      rejected: [...rejected, ...unbound],
      addresses: Object.fromEntries(own.map(({ name, ip }) => [name, ip])),
      ...(released.length === 0 ? {} : { releasedIps: released.map(({ ip }) => ip) }),
    };
  }

  #claim(key: ResourceKey): Claim | undefined {
    const claims = this.#host.state.submissions.get(resourceKey(key))?.claims;
    return claims?.find((claim) => isSameSource(claim, this.#source));
  }

  #seal(resource: Resource): Submission {
    const { currentId } = this.#sealing.keyring;
    if (currentId !== this.#keyId) [this.#keyId, this.#sealed] = [currentId, new WeakMap()];
    return this.#sealed.getOrInsertComputed(resource, () => sealResource(this.#sealing, resource));
  }

  #check(resource: Resource): Submission {
    return this.#checked.getOrInsertComputed(this.#seal(resource), (sealed) => checkSubmission(sealed, resource));
  }
}
