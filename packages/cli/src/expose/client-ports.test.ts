/** Tests the port that `expose` chooses on a node with published ports. */
import type { Document } from '@flotilla/shared/apps';
import { expect, it } from 'vitest';
import { collectTargets } from './arguments.ts';
import { defaultHttpPort } from './client-ports.ts';
import { exposeSite } from './site.ts';

const expose = (document: Document, host: string, httpPort: number): Document =>
  exposeSite(document, { host, to: collectTargets(':1'), httpPort, httpsPort: 443 }, 0).document;

it('updates a site on the unpublished port 80 only until it is on a published port too', () => {
  const node = { id: 'n1', portOffset: 0, publishedPorts: [{ published: 8081, target: 8080 }] };
  const document = expose({ listeners: [], pools: [], certificates: [] }, 'wiki.internal', 80);
  const portAfterPublishing = (host: string): number =>
    defaultHttpPort(node, expose(document, host, 8080), 'wiki.internal');
  expect(['other.internal', 'wiki.internal'].map(portAfterPublishing)).toEqual([80, 8080]);
});
