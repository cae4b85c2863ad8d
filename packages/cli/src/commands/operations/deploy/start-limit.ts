/** Decides when a new release that keeps failing its health check is broken, rather than still starting. */

const LIMITS_MS = {
  /** The server has started, and does not work. */
  'server error': 40_000,
  /** A crash looks like a slow start, so the server gets as long as systemd gives a service by default. */
  'closed port': 90_000,
};

export type Symptom = keyof typeof LIMITS_MS;

export class StartLimit {
  #symptom: Symptom | undefined;
  #sinceMs = 0;

  /** Takes the latest result of the check. Returns the reason for giving up, or null to keep waiting. */
  judge(symptom: Symptom | undefined, nowMs: number): string | null {
    if (symptom !== this.#symptom) this.#sinceMs = nowMs;
    this.#symptom = symptom;
    if (symptom === undefined || nowMs - this.#sinceMs < LIMITS_MS[symptom]) return null;
    return `it has done so for ${LIMITS_MS[symptom] / 1_000} s; if the release needs longer to start, set --timeout`;
  }
}
