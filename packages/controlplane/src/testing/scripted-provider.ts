/** A provider whose updates a test scripts. */
import { EventEmitter, on } from 'node:events';
import { waitFor } from '@flotilla/shared/testing';
import type { ProviderDefinition } from '../features/providers/definition.ts';
import type { Outcome, Update } from '../features/providers/provider.ts';
import type { Resource } from '../features/providers/state/resources.ts';

export class ScriptedProvider implements ProviderDefinition {
  readonly name: string;
  readonly scope: ProviderDefinition['scope'];
  readonly disabled = new Set<string>();
  /** The running watches, by node. */
  readonly watches = new Map<string, EventEmitter>();
  readonly outcomes: Outcome[] = [];
  loadsCount = 0;

  constructor(name: string, scope: ProviderDefinition['scope']) {
    this.name = name;
    this.scope = scope;
  }

  isEnabled: ProviderDefinition['isEnabled'] = ({ nodeId }) => !this.disabled.has(nodeId);

  load: ProviderDefinition['load'] = async ({ settings: { nodeId } }) => {
    const { watches } = this;
    this.loadsCount++;
    return {
      async *watch(signal) {
        const emitter = new EventEmitter();
        watches.set(nodeId, emitter);
        signal.addEventListener('abort', () => watches.delete(nodeId));
        for await (const [update] of on(emitter, 'update', { signal })) yield update as Update;
      },
      applied: (outcome) => void this.outcomes.push(outcome),
    };
  };

  watchOf(node?: string): Promise<EventEmitter> {
    return waitFor('a watch', () => (node === undefined ? [...this.watches.values()][0] : this.watches.get(node)));
  }

  async send(update: Update, node?: string): Promise<void> {
    (await this.watchOf(node)).emit('update', update);
  }

  /** Sends everything that the source has, and waits for the outcome. */
  async list(resources: readonly Resource[], node?: string): Promise<Outcome> {
    const { length } = this.outcomes;
    await this.send({ type: 'complete', resources }, node);
    return waitFor('the outcome', () => this.outcomes[length]);
  }
}
