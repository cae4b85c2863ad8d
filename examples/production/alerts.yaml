# Prometheus alert rules. Only the first three are `critical`: they fire if `flotilla problems` has a critical problem, or
# if no node is left to report one. The warnings add details, and can wait until the morning. Use one scrape job per
# cluster. If it is not called `flotilla`, change the name in the two rules that read `up`.
groups:
  - name: flotilla
    rules:
      - alert: FlotillaClusterDown
        expr: max by (job) (up{job="flotilla"}) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No node is responding
          description: Start the nodes, or repair their machines or the network between them and Prometheus.

      # A node that is cut off reports `no-quorum` too, although the cluster works. Nodes that are starting report nothing.
      - alert: FlotillaNoLeader
        expr: |
          max by (job) (flotilla_raft_has_leader) == 0
          or min by (job) (flotilla_problems{severity="critical", code="no-quorum"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The cluster has no working leader and refuses all changes
          description: Traffic continues with the last known state. Start the nodes that are down, and check their disks and the network between them. Nothing is lost.

      # A removed node says nothing about the cluster, but up to 0.8.0 it calls that critical.
      - alert: FlotillaClientsFailing
        expr: max by (job) (flotilla_problems{severity="critical", code!~"no-quorum|node-removed"}) > 0
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The cluster has a critical problem, such as a failing site or address
          description: '`flotilla problems` names it, and the command to type next (docs/problems.md).'

      - alert: FlotillaNodeDown
        expr: up{job="flotilla"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} is not responding
          description: Start it again, or repair its machine or network. If it is lost for good, replace it (docs/production.md, step 5).

      # Unlike readiness, this also covers a witness, a single node, and the disks of all nodes at once.
      - alert: FlotillaDiskStalled
        expr: flotilla_disk_stalled == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The disk of node {{ $labels.instance }} does not respond
          description: The node applies no changes and does not count for the quorum. Repair its disk, or replace the node (docs/failure-modes.md).

      # A node without a leader or with a stalled disk is ignored, because its list of backends may be outdated.
      - alert: FlotillaPoolDown
        expr: |
          max by (job, pool) (
            flotilla_pool_available_backends unless on (job, instance) max_over_time(flotilla_raft_has_leader[1m]) == 0
            unless on (job, instance) flotilla_disk_stalled == 1
          ) == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Pool {{ $labels.pool }} has no available backend
          description: Its backends are down, out of service or missing. `flotilla health` shows the health check results from each node.

      - alert: FlotillaPoolDownOnNode
        expr: |
          flotilla_pool_available_backends == 0
          unless on (job, instance) flotilla_node_draining == 1
          unless on (job, pool) max by (job, pool) (
            flotilla_pool_available_backends unless on (job, instance) max_over_time(flotilla_raft_has_leader[1m]) == 0
            unless on (job, instance) flotilla_disk_stalled == 1
          ) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has no available backend of pool {{ $labels.pool }}
          description: Requests that reach this node fail. `flotilla health` shows its health check results. Repair its backends, or drain it.

      # Visitors also give up on long polls, so that has a higher threshold. A TCP connection that reaches no backend is
      # not among the requests, which may therefore be missing.
      - alert: FlotillaErrors
        expr: |
          sum by (job, pool) (increase(flotilla_failures_total{
            retried="false", pool!="", fault=~"backend|proxy", outcome!="client-gave-up"
          }[5m])) > 10
            > 0.01 * sum by (job, pool) (increase(flotilla_requests_total[5m]) or 0 * flotilla_failures_total)
          or sum by (job, pool) (increase(flotilla_failures_total{pool!="", outcome="client-gave-up"}[5m])) > 10
            > 0.25 * sum by (job, pool) (increase(flotilla_requests_total[5m]) or 0 * flotilla_failures_total)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: More than 1% of the requests to pool {{ $labels.pool }} fail
          description: '`flotilla failures --pool {{ $labels.pool }}` lists them, and docs/outcomes.md explains each outcome.'

      # These requests and connections fail before they have a pool. Unknown hosts have their own alert.
      - alert: FlotillaListenerErrors
        expr: |
          sum by (job, listener) (increase(flotilla_failures_total{
            retried="false", pool="", fault=~"backend|proxy", outcome!="no-route"
          }[5m])) > 10
            > 0.01 * sum by (job, listener) (increase(flotilla_requests_total[5m]) or 0 * flotilla_connections)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Flotilla cannot serve more than 1% of the traffic of listener {{ $labels.listener }}
          description: '`flotilla failures` lists the failures, and docs/outcomes.md explains each outcome.'

      # This is only a warning, because a scanner can also cause it on a quiet site.
      - alert: FlotillaNoRoute
        expr: |
          sum by (job, listener) (rate(flotilla_errors_total{reason="no-route"}[5m])) > 1
            > 0.5 * sum by (job, listener) (rate(flotilla_requests_total[5m]) or 0 * flotilla_connections)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Most requests to listener {{ $labels.listener }} match no route
          description: '`flotilla failures` lists them, and `flotilla history` shows whether a route was removed.'

      - alert: FlotillaRouteErrors
        expr: |
          sum by (job, listener, route) (rate(flotilla_route_errors_total[5m]))
            / sum by (job, listener, route) (rate(flotilla_route_requests_total[5m])) > 0.01
          and sum by (job, listener, route) (increase(flotilla_route_errors_total[5m])) > 10
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: More than 1% of the requests of route {{ $labels.listener }}/{{ $labels.route }} fail
          description: '`flotilla failures` lists the failed requests, and `flotilla history` the latest changes.'

      # Every node reports the count of the whole cluster. increase() would also fire for a node that is catching up.
      - alert: FlotillaUndoFailed
        expr: |
          max by (job, cause) (flotilla_guards_total{status="undo-failed"})
            > min_over_time(max by (job, cause) (flotilla_guards_total{status="undo-failed"})[1h:1m])
        labels: { severity: warning }
        annotations:
          summary: A guard could not undo a change (cause {{ $labels.cause }})
          description: It may still do harm. `flotilla guards REVISION` shows the reason. Correct the configuration, or roll it back (docs/guards.md).

      - alert: FlotillaAccessReopened
        expr: |
          max by (job) (flotilla_guards_reopened_total)
            > min_over_time(max by (job) (flotilla_guards_reopened_total)[1h:1m])
        labels: { severity: warning }
        annotations:
          summary: An undo has reverted a secret, a client CA or an access rule
          description: Revoked access may work again. `flotilla history` names the values. Set them again with --no-guard (docs/guards.md).

      - alert: FlotillaChangeUndone
        expr: |
          max by (job, cause) (flotilla_guards_total{status="undone", cause!="aborted"})
            > min_over_time(max by (job, cause) (flotilla_guards_total{status="undone", cause!="aborted"})[15m:15s])
        labels: { severity: warning }
        annotations:
          summary: A guard has undone a change (cause {{ $labels.cause }})
          description: '`flotilla history` shows the evidence. Correct the source of the change before it is applied again (docs/guards.md).'

      - alert: FlotillaAddressWithoutHolder
        expr: max by (job, name, address) (flotilla_steering_address_held) == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: No node holds the virtual address {{ $labels.address }}
          description: Clients cannot connect to it. `flotilla steering` shows for each node why it does not take the address.

      - alert: FlotillaDnsDown
        expr: flotilla_dns_up == 0 unless flotilla_node_draining == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} answers no DNS queries
          description: Another program may have the port. `flotilla status --server` with its address shows the reason.

      - alert: FlotillaBgpDown
        expr: |
          max by (job, instance) (flotilla_bgp_session_up) == 0
          unless on (job, instance) flotilla_node_draining == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has no BGP session
          description: Routers send it no traffic. `flotilla steering` shows the state of each session.

      - alert: FlotillaSteeringProblem
        expr: flotilla_steering_problems > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has a problem with virtual addresses, DNS or the kernel engine
          description: '`flotilla status --server` with its address shows the problem.'

      # Every cluster reports on all locations, so each of them raises the alerts about a location or a name.
      - alert: FlotillaSiteUnreachable
        expr: |
          max by (job, site) (flotilla_site_reachable) == 0
          unless on (job, site) flotilla_site_drained == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Location {{ $labels.site }} sends no reports
          description: The location or its links are down, or its secret differs. `flotilla sites` shows the reason. If the repair takes long, drain the location (docs/sites.md).

      - alert: FlotillaSiteCutOff
        expr: flotilla_site_cut_off == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has reports from fewer than half of the locations
          description: It does not answer failover names with its own location. Repair its links. If the other locations are really down, run `flotilla sites drain` for each of them at this location.

      - alert: FlotillaNameWithoutSite
        expr: max by (job, name) (flotilla_site_available) == 0
        for: 30s
        labels: { severity: warning }
        annotations:
          summary: No location can serve {{ $labels.name }}
          description: Clients are sent to locations that are down or drained. `flotilla sites` shows the reason for each location.

      # An unreachable location has its own alert, which is not repeated for each name.
      - alert: FlotillaSiteDown
        expr: |
          max by (job, name, site) (flotilla_site_available) == 0
          unless on (job, site) flotilla_site_drained == 1
          unless on (job, site) max by (job, site) (flotilla_site_reachable) == 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: Location {{ $labels.site }} cannot serve {{ $labels.name }}
          description: It lacks ready nodes or healthy backends, or its addresses refuse connections. `flotilla sites` shows the reason.

      - alert: FlotillaSiteConfigDiffers
        expr: min by (job, site) (flotilla_site_config_matches) == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Location {{ $labels.site }} has a different list of locations or different shared zones
          description: Clients get different answers from different name servers. Apply the same `steering.dns.sites` and shared zones in all clusters.

      - alert: FlotillaSiteDrainLasts
        expr: max by (job, site) (flotilla_site_drained) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Location {{ $labels.site }} has been drained for an hour
          description: The other locations carry its traffic, and it raises no alert if it fails. Finish the work on it, then run `flotilla sites undrain`.

      # The busiest node must have more than 10 requests per second. A node is expected to get less if it is not ready,
      # or if it lacks one of the virtual addresses.
      - alert: FlotillaUnevenLoad
        expr: |
          3 * sum by (job, instance) (
            rate(flotilla_requests_total[10m]) or rate(flotilla_kernel_connections_total[10m]) or 0 * flotilla_node_ready
          ) < on (job) group_left () (
            max by (job) (sum by (job, instance) (
              rate(flotilla_requests_total[10m]) or rate(flotilla_kernel_connections_total[10m])
            )) > 10
          )
          and on (job, instance) flotilla_node_ready == 1
          unless on (job, instance) flotilla_steering_address_held == 0
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} gets less than a third of the traffic of the busiest node
          description: Check the DNS records, routers or balancer in front of the nodes. A few clients with long-lived connections can also cause this.

      # A cluster that only moves virtual addresses has no listeners, so its nodes are never ready.
      - alert: FlotillaNodeNotReady
        expr: |
          flotilla_node_ready == 0 unless flotilla_node_draining == 1
          unless (flotilla_node_operational == 1 and on (job, instance) flotilla_steering_address_held)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} is not ready and gets no new traffic
          description: Its /ready endpoint shows the reason.

      - alert: FlotillaNodeBehind
        expr: flotilla_raft_applied_index < on (job) group_left () max by (job) (flotilla_raft_applied_index offset 5m)
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} uses a state that is more than 5 minutes old
          description: It is cut off from the others, or its disk is full. Check its /ready endpoint, and run `flotilla status --server` with its address.

      - alert: FlotillaUnexpectedErrors
        expr: increase(flotilla_unexpected_errors_total[15m]) > 0
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has hit a bug
          description: Its log has the error with a stack trace. Please report it (docs/monitoring.md).

      - alert: FlotillaNodeFenced
        expr: max by (job) (max_over_time(flotilla_members_fenced[15m])) > 0
        labels: { severity: warning }
        annotations:
          summary: The state of a node differed from that of the majority
          description: The node restores its state from the other nodes automatically. If `flotilla members` still shows it as fenced, its /ready endpoint shows what it is waiting for. The cause is a bug or faulty memory, so keep the logs (docs/failure-modes.md).

      - alert: FlotillaDrainLasts
        expr: flotilla_node_draining == 1 unless flotilla_node_fenced == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Node {{ $labels.instance }} has been drained for an hour
          description: The cluster has less capacity, and may refuse to drain another node. Finish the work on it, then run `flotilla undrain`.

      - alert: FlotillaDiskFills
        expr: flotilla_disk_free_bytes < 1024 * 1024 * 1024
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of node {{ $labels.instance }} has less than 1 GiB left
          description: Free up disk space. Below 128 MiB the node cannot be the leader, and with a full disk it cannot apply changes.

      # A sound standby fails the check for the primary. If no server is the primary, FlotillaPoolDown fires.
      - alert: FlotillaBackendDown
        expr: |
          max by (job, pool, backend) (
            flotilla_backend_up == 0 and flotilla_backend_weight > 0
            unless on (job, instance, pool, backend) flotilla_backend_failure{kind="other-role"}
            unless on (job, instance) max_over_time(flotilla_raft_has_leader[1m]) == 0
            unless on (job, instance) flotilla_node_draining == 1
          )
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Backend {{ $labels.pool }}/{{ $labels.backend }} is down
          description: The other backends carry its load. `flotilla health` shows the health check results from each node.

      - alert: FlotillaDiscoveryFault
        expr: max by (job, pool) (flotilla_discovery_fault) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: The backends of pool {{ $labels.pool }} from DNS are out of date or incomplete
          description: A lookup fails, a record cannot be used, or a node has no quorum. `flotilla status` shows the reason.

      # A node without a leader is ignored, because it reports the providers of all unreachable nodes as failing.
      - alert: FlotillaProviderDown
        expr: |
          max by (job, provider, member) (
            flotilla_provider_up unless on (job, instance) max_over_time(flotilla_raft_has_leader[1m]) == 0
          ) == 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The routes and backends of provider {{ $labels.provider }} are out of date
          description: It cannot read its source, lacks its settings, or its node is down. `flotilla providers` shows the reason.

      - alert: FlotillaReloadFailed
        expr: flotilla_last_reload_successful == 0
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} could not reload its credentials"
          description: Removed tokens may still work, and a restart may fail. `flotilla doctor` shows the reason.

      - alert: FlotillaCertificateEnds
        # Older nodes have only the second metric.
        expr: >-
          min by (job, use, name) (flotilla_certificate_warning_timestamp_seconds
          or flotilla_certificate_expiry_timestamp_seconds - 14 * 86400) < time()
        labels: { severity: warning }
        annotations:
          summary: The {{ $labels.use }} certificate {{ $labels.name }} expires within two weeks
          description: Renew it (docs/credentials.md, "Renew certificates").

      - alert: FlotillaCertificateIncomplete
        expr: min by (job, name) (flotilla_certificate_chain_complete) == 0
        labels: { severity: warning }
        annotations:
          summary: Certificate {{ $labels.name }} lacks its intermediate certificate
          description: Some clients will reject it. Upload the full chain with `flotilla certs put`.

      - alert: FlotillaBackupFailing
        expr: flotilla_backup_failing == 1 or time() - flotilla_backup_timestamp_seconds > 26 * 3600
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: The daily backup of {{ $labels.instance }} fails or is overdue
          description: '`flotilla problems` has the reason (docs/backups.md).'

      - alert: FlotillaAcmeFailing
        expr: max by (job, name) (flotilla_acme_failing) == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: Certificate {{ $labels.name }} cannot be obtained or renewed
          description: '`flotilla certs list` shows the reason. Fix it, then run `flotilla certs renew` (docs/acme.md).'

      - alert: FlotillaAcmeCertificateEnds
        expr: |
          min by (job, name) (flotilla_acme_expiry_timestamp_seconds) - time() < 2 * 86400
          and max by (job, name) (flotilla_acme_failing) == 1
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: Certificate {{ $labels.name }} is missing or expires within two days, and its orders fail
          description: '`flotilla certs list` shows the reason. Fix it, then run `flotilla certs renew` (docs/acme.md).'
