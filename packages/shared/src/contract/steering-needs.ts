/** What a configuration needs from a machine for steering. Nodes test these needs before the configuration changes. */

export type SteeringNeed =
  | {
      readonly kind: 'address';
      readonly address: string;
      readonly mode: 'single' | 'anycast';
      readonly interface: string | null;
      readonly isRange: boolean;
    }
  | { readonly kind: 'short-lease' }
  | { readonly kind: 'dns'; readonly port: number }
  | { readonly kind: 'bgp'; readonly interface: string | null; readonly passwordFile: string | null }
  | { readonly kind: 'kernel'; readonly isRouted: boolean; readonly backends: readonly string[] };

export interface SteeringProblem {
  readonly message: string;
  /** False if the node would work with restrictions, or if the result is unknown. */
  readonly isFatal: boolean;
}

/** Returns a problem or null for each need. It changes nothing on the machine. */
export type CheckSteering = (needs: readonly SteeringNeed[]) => Promise<(SteeringProblem | null)[]>;
