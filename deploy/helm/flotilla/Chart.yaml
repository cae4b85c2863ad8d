apiVersion: v2
name: flotilla
description: A load balancer for Services, Gateways and Ingresses on your own machines
version: 0.4.0
appVersion: 0.4.0
# Services get `ipMode: Proxy`, which older versions lack.
kubeVersion: '>=1.30.0-0'
