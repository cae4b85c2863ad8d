/** The settings that all simulated nodes start from. */
import type { SimulatedControl } from '@flotilla/controlplane/testing';

export const API_PORT = 7400;
export const RAFT_PORT = 7401;

export function settingsOf(nodeId: string, host: string): SimulatedControl['services']['settings'] {
  return {
    nodeId,
    clusterName: 'simulated',
    clusterSecret: 'simulated',
    dataDir: '/nonexistent',
    apiListen: { host, port: API_PORT },
    apiAdvertise: null,
    apiTls: null,
    raftListen: { host, port: RAFT_PORT },
    raftAdvertise: null,
    raftTls: null,
    bindAddress: '0.0.0.0',
    portOffset: 0,
    peers: [],
    join: null,
    tokens: [],
    seedConfig: null,
    version: '0.0.0',
  };
}
