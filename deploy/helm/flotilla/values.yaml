# See docs/kubernetes.md.

# A chart from a registry names its image. Otherwise, build the Dockerfile of this version and push it to your registry.
image: ''
imagePullSecrets: []

# Required. The machines that run Flotilla, usually three: the name of each Node and its InternalIP. An upgrade
# adds, removes and replaces them.
#   worker-1: 192.0.2.11
machines: {}

# The ranges from which Services and Gateways get their addresses. They replace the ranges of the cluster. If the list
# is empty, they are left to `flotilla apply`.
#   - { name: lan, first: 192.0.2.100/24, last: 192.0.2.150 }
addressRanges: []

# The routers to which the nodes announce ranges with `announce: true` or `mode: anycast`: docs/bgp.md. It replaces
# steering.bgp of the cluster. If it is empty, that is left to `flotilla apply`.
#   asn: 65010
#   neighbors: [{ address: 192.0.2.1, asn: 65000 }]
bgp: {}

# An existing Secret with the keys apiTokens, clusterSecret and key. By default, it has the name of the release.
secretName: ''

# Encrypts the API and Raft, with a CA that the nodes derive from clusterSecret. It is off if `settings` names TLS files
# of your own. It cannot be changed later.
tls: true

# It cannot be changed later.
controllerName: flotilla.dev/controller
# Whether Services without a loadBalancerClass are served too.
defaultLoadBalancer: false
# pods, node-ports or kube-proxy
targets: pods

ingressClass:
  create: true
  default: false
  # For example, flotilla.dev/address-range.
  annotations: {}
# It is created only if the Gateway API is installed.
gatewayClass:
  create: true
# The name of ListenerSettings in the release's namespace, for both classes: docs/kubernetes/listener-settings.md
listenerSettings: ''
# The definitions of ListenerSettings and RouteFilter, unless they exist. They stay when the release is uninstalled.
crds:
  create: true

# An address of the API server that works without kube-proxy. By default, the Service `kubernetes` is used.
apiServer:
  host: ''
  port: 6443

# These ports are opened on the addresses of the machines.
apiPort: 7400
raftPort: 7500

# Each machine keeps its copy of the log and its daily backups below this directory. It cannot be changed later.
hostDirectory: /var/lib/flotilla

# The version to which nodes must be able to return, such as 0.9.0: docs/upgrades.md
holdUpgrade: ''

# Further node settings: docs/reference/settings.md
settings:
  proxyThreads: 2

# A node needs up to a minute more than the setting drainMs (20 s) to stop.
terminationGracePeriodSeconds: 90

priorityClassName: system-cluster-critical
tolerations: []
resources:
  requests: { cpu: 500m, memory: 512Mi }
