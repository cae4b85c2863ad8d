/** The engine of virtual time, the linearizability checker, mutation of sources and the simulation of a large fleet. */
export { NodeLoop } from './engine/node-loop.ts';
export { SimRandom } from './engine/random.ts';
export { drained, World } from './engine/world.ts';
export { checkHistory, type Linearizability } from './linearizability/checker.ts';
export type { Model, Operation } from './linearizability/history.ts';
export { drawTimeline } from './linearizability/timeline.ts';
export { mutate } from './mutations/load-mutated.ts';
export { type FleetCost, measureFleet } from './run/fleet-cost.ts';
