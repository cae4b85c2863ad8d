/** The life of the Helm chart on a cluster with real pods. */
import { expect, it } from 'vitest';
import { waitFor } from '@flotilla/shared/testing';
import { deployApplication } from './harness/application.ts';
import { curl, installChart, readApi, waitForAddresses } from './harness/chart.ts';
import { PodCluster, SLOWLY } from './harness/cluster.ts';
import { currentImage } from './harness/images.ts';
import { missingForPods } from './harness/programs.ts';

it('installs the chart and serves a Service', async (context) => {
  const missing = missingForPods();
  context.skip(missing !== null, `needs ${missing}`);
  await using cluster = await PodCluster.start({
    images: [currentImage()],
  });
  await Promise.all([installChart(cluster), deployApplication(cluster, { name: 'web' })]);
  await cluster.kubectl('expose', 'deployment/web', '--type=LoadBalancer');
  const [address] = await waitForAddresses(cluster, 'service/web');
  await waitFor('a response', () => curl(cluster, `http://${address}/`), SLOWLY);
  expect((await readApi(cluster, '/v1/members')).items).toHaveLength(3);
});
