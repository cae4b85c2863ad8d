/** Small inline components. Every state has a symbol and a word, so that color is never the only cue. */
import type { ResourceOwner } from '@flotilla/shared/api';
import type { ComponentChildren } from 'preact';
import { clock } from './format.ts';

export type Tone = 'good' | 'warn' | 'bad' | 'quiet';

const SIGNS: Readonly<Record<Tone, string>> = { good: '●', warn: '▲', bad: '✕', quiet: '○' };

export const Sign = ({ tone }: { tone: Tone }) => (
  <span class={`sign ${tone}`} aria-hidden="true">
    {SIGNS[tone]}
  </span>
);

export const Badge = ({ tone, title, children }: { tone: Tone; title?: string; children: ComponentChildren }) => (
  <span class={`badge ${tone}`} title={title}>
    <Sign tone={tone} />
    {children}
  </span>
);

export function Time({ ms }: { ms: number }) {
  const iso = new Date(ms).toISOString();
  return (
    <time class="num" dateTime={iso} title={iso}>
      {clock(ms)}
    </time>
  );
}

const OWNER_NAMES: Readonly<Record<string, string>> = {
  app: 'App',
  kubernetes: 'Kubernetes',
  docker: 'Docker',
  dns: 'DNS',
};

/** Names the source of a resource. What has no other owner belongs to the cluster. */
export const ownerName = (owner: ResourceOwner | undefined): string =>
  owner === undefined ? 'Cluster' : (OWNER_NAMES[owner.provider] ?? owner.provider);

export const Owner = ({ owner }: { owner: ResourceOwner | undefined }) => (
  <span class="tag owner" title={owner?.object ?? 'Part of the cluster file'}>
    {ownerName(owner)}
  </span>
);

export const CloseButton = ({ label = 'Dismiss', onClick }: { label?: string; onClick: () => void }) => (
  <button type="button" class="plain" aria-label={label} onClick={onClick}>
    ✕
  </button>
);
