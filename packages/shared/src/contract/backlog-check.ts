/** Decides whether a node can measure the backlog of a backend. */
import type { BackendSpec, HealthSpec } from './snapshot.ts';

/** True if the backend's health check can wait for a worker in the same backlog as its requests. */
export function checkSharesBacklog(health: HealthSpec, { port, healthPort }: BackendSpec): boolean {
  const isRequest = health.protocol === 'http' || health.protocol === 'grpc';
  return isRequest && (healthPort ?? health.port ?? port) === port;
}
