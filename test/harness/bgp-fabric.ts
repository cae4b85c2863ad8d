/**
 * Matching configurations of the nodes, FRR and BIRD for the router of `ecmp.ts`. Each node has its own AS, and a session with
 * TCP MD5 and BFD: n1 over IPv4, n2 over IPv6, n3 over an unnumbered link. The hold time is so long that only BFD can
 * end a session in a test.
 */
export const FABRIC_PASSWORD = 'shared-with-the-router';
const HOLD_SECONDS = 600;

export function fabricBgp(passwordFile: string) {
  const session = { asn: 65_000, passwordFile, bfd: { multiplier: 6 } };
  return {
    asn: 65_010,
    holdMs: HOLD_SECONDS * 1_000,
    prependCount: 1,
    med: 7,
    nodes: [1, 2, 3].map((number) => ({ name: `n${number}`, asn: 65_010 + number })),
    neighbors: [
      { ...session, nodes: ['n1'], address: '10.77.0.4' },
      { ...session, nodes: ['n2'], address: 'fd77::4' },
      { ...session, nodes: ['n3'], interface: 'link0' },
    ],
  };
}

export const FRR_FABRIC = `
router bgp 65000
 bgp router-id 10.77.0.4
 no bgp ebgp-requires-policy
 bgp bestpath as-path multipath-relax
 timers bgp 200 ${HOLD_SECONDS}
 neighbor nodes peer-group
 neighbor nodes remote-as external
 neighbor nodes password ${FABRIC_PASSWORD}
 neighbor nodes bfd
 neighbor 10.77.0.1 peer-group nodes
 neighbor fd77::2 peer-group nodes
 neighbor link0 interface peer-group nodes
 address-family ipv4 unicast
  maximum-paths 8
 exit-address-family
 address-family ipv6 unicast
  neighbor nodes activate
  maximum-paths 8
`;

export const BIRD_FABRIC = `
router id 10.77.0.4;
protocol device {}
protocol kernel { merge paths on; ipv4 { export all; }; }
protocol kernel { merge paths on; ipv6 { export all; }; }
protocol bfd { interface "*" { multiplier 10; }; }
protocol radv { interface "link0" { default lifetime 0; min delay 1; }; }
template bgp nodes {
  local as 65000;
  password "${FABRIC_PASSWORD}";
  bfd on;
  hold time ${HOLD_SECONDS};
  error wait time 1, 1;
  ipv4 { import all; export none; extended next hop on; };
  ipv6 { import all; export none; };
}
protocol bgp n1 from nodes { neighbor 10.77.0.1 as 65011; }
protocol bgp n2 from nodes { neighbor fd77::2 as 65012; }
protocol bgp n3 from nodes { neighbor fe80::a as 65013; interface "link0"; }
`;
