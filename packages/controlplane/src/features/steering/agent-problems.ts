/** Turns the status of the node's steering agent into messages for its log and its readiness check. */
import type { KernelService, SteeringReport } from '@flotilla/shared';

/** Explains why listeners with `engine: kernel` are not served. `status` is null if the agent has not reported. */
export function kernelListenerErrors(services: readonly KernelService[], status: SteeringReport | null): string[] {
  const names = new Set(services.flatMap(({ listener, engine }) => (engine === 'kernel' ? [listener] : [])));
  if (status === null) return [...names].map((name) => `listener ${name} is not open yet`);
  const refused = status.services.filter(({ listener, fault: error }) => error !== '' && names.has(listener));
  return [...new Set(refused.map(({ listener, fault: error }) => `listener ${listener}: ${error}`))];
}

/** Returns the errors and address conflicts that the previous status did not have, so that each is logged once. */
export function newProblems(previous: SteeringReport | null, status: SteeringReport): string[] {
  const errors = status.faults.filter((error) => previous?.faults.includes(error) !== true);
  const known = new Set(previous?.addresses.flatMap(({ name, foreign }) => (foreign ? [name] : [])));
  const conflicts = status.addresses.filter(({ name, foreign }) => foreign && !known.has(name));
  return [...errors, ...conflicts.map(({ name, fault: error }) => `${name}: ${error}`)];
}
