apiVersion: v2
name: flotilla
description: A load balancer for Services, Gateways and Ingresses on your own machines
# Helm requires a version. `npm run release` replaces this placeholder with that of package.json, and adds appVersion.
version: 0.0.0
# Services get `ipMode: Proxy`, which older versions lack.
kubeVersion: '>=1.30.0-0'
