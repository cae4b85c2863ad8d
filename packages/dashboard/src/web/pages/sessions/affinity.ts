/** The types of affinity whose sessions the cluster stores. */

/** With the type `cookie`, the clients store the sessions. */
export const storesSessions = (affinity: string | null): boolean => affinity !== null && affinity !== 'cookie';
