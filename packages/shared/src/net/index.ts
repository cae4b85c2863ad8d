/** Parses and compares addresses and ports, without I/O. */
export * from './address.ts';
export * from './address-bytes.ts';
export * from './backend-address.ts';
export * from './bind-address.ts';
export * from './host-port.ts';
export * from './network.ts';
export * from './port-range.ts';
export * from './site-host.ts';
