/** Test helpers: in-process clusters of control threads, and fake proxy threads and backends. */
export { step, SETUP_COMMANDS } from '../state-machine/testing/arbitrary.ts';
export { TEST_PINS_MAX_COUNT, TestLog } from '../state-machine/testing/log.ts';
export * from './control-cluster.ts';
export * from './probe-once.ts';
export * from './proxy-thread.ts';
export * from './test-backend.ts';
export * from '../features/kubernetes/ingress/testing.ts';
export { gatewayApi } from '../features/kubernetes/gateway/testing.ts';
export { StubCa } from '../features/acme/testing/stub-ca.ts';
export * from '../features/docker/testing/containers.ts';
export * from '../features/docker/testing/engine-server.ts';
