/** Reports the roots of files and the Unix sockets that a node lacks or may not use. */
import type { ApiClient } from '../client/index.ts';
import { type CheckResult, findings } from './check-result.ts';

const FIXES = {
  denied: 'Add the directory to that setting and restart the node, or change the configuration.',
  missing:
    'Copy the files to this node, or start the program that creates the socket. The systemd unit hides /tmp and /home.',
  inaccessible: "Give the node's user access to the path and to the directories above it.",
  unchecked: 'Check the node and its disk. Then run this command again.',
};

/** Each node checks its own paths, so the result holds for the service's user and sandbox. */
export async function checkLocalPaths(client: ApiClient): Promise<CheckResult[]> {
  const response = await client.get('GET /v1/local-paths/check');
  return response.items.map(({ node, problem, message }) => {
    const { ok, warning, failure } = findings('paths', node);
    return problem === null ? ok(message) : (problem === 'unchecked' ? warning : failure)(message, FIXES[problem]);
  });
}
