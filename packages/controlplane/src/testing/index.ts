/** Test helpers: in-process clusters of control threads, and fake proxy threads and backends. */
export { TestAuthority } from '@flotilla/raft/testing';
export { WITNESS_REASON } from '../state/members.ts';
export { byCodeUnit } from '../state/table.ts';
export { step, SETUP_COMMANDS } from '../state-machine/testing/arbitrary.ts';
export { TEST_PINS_MAX_COUNT, TestLog } from '../state-machine/testing/log.ts';
export * from './control-cluster.ts';
export * from './dereference.ts';
export * from './probe-once.ts';
export * from './proxy-thread.ts';
export * from './simulated-control.ts';
export * from './test-backend.ts';
export { StubCa } from '../features/acme/testing/stub-ca.ts';
export * from '../features/docker/testing/containers.ts';
export * from '../features/docker/testing/engine-server.ts';
export { endpointsOf as dnsEndpoints } from '../features/steering/dns/endpoints.ts';
export { kernelServices } from '../features/steering/kernel-services.ts';
export { compileRouting } from '../state-machine/index.ts';
export { ownReport, type ReportSources } from '../features/sites/own-report.ts';
