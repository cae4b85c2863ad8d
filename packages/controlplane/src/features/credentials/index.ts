/**
 * Replaces the credentials that all nodes share, and compares the loaded ones with the files on disk.
 * @dependsOn acme, configuration, providers
 */
import { gauge } from '../../metrics/node-families.ts';
import type { Feature } from '../../node/feature.ts';
import { findingOf, WORK_GRACE_MS } from '../../node/finding.ts';
import type { ReadonlyState } from '../../state-machine/index.ts';
import { surveyOf } from './members.ts';
import { OwnCredentials } from './own-credentials.ts';
import { credentialRoutes } from './routes.ts';
import { rotateCommand, unfinishedRotation, unfinishedText } from './state/rotation.ts';

export { readArchives } from './archives.ts';

export const credentials: Feature = (node) => {
  const { nodeId } = node.settings;
  const own = new OwnCredentials(node);
  const peerReports = ({ credentialReports, members }: ReadonlyState) =>
    [...credentialReports.entries()].filter(([id]) => id !== nodeId && members.has(id));
  return {
    routes: (app) => credentialRoutes(app, { node, own, survey: surveyOf(node, own) }),
    metrics() {
      const help = '0 if the latest reload of tokens, certificates and keys failed, otherwise 1.';
      return [gauge('last_reload_successful', help, node.credentials.current.reloadError ? 0 : 1)];
    },
    clusterFindings(state) {
      const code = 'credentials-incomplete';
      // This node's own error must also appear without a quorum.
      const failed = [[nodeId, node.credentials.current] as const, ...peerReports(state)].flatMap(
        ([id, { reloadError }]) =>
          findingOf(reloadError ? [`${id} could not reload its credentials: ${reloadError}`] : [], {
            code,
            subject: id,
          }),
      );
      const rotation = unfinishedRotation(state);
      if (rotation === undefined) return failed;
      const fields = { subject: 'rotation', effect: 'Clients notice nothing.', graceMs: WORK_GRACE_MS };
      return [...failed, ...findingOf([unfinishedText(rotation)], { code, ...fields, next: rotateCommand(rotation) })];
    },
    attach({ host }) {
      node.api.sealing.keyring.peerIds = () => peerReports(host.state).map(([, { keyIds }]) => keyIds);
      return { nodeTasks: [() => own.publish(host)] };
    },
  };
};
