{{- /* The Jobs run packages/cli/src/helm. Each exists, with its permissions, only while Helm runs it. */}}
{{- $machines := dict }}
{{- range $name, $_ := .Values.machines }}
{{- $_ := set $machines $name (include "flotilla.nodeId" $name) }}
{{- end }}
{{- $release := dict
  "name" .Release.Name
  "namespace" .Release.Namespace
  "machines" $machines
  "addresses" .Values.machines
  "tolerations" (.Values.tolerations | default list)
  "addressRanges" (.Values.addressRanges | default list)
  "bgp" (.Values.bgp | default dict)
  "controllerName" (dig "kubernetesController" .Values.controllerName (.Values.settings | default dict))
  "tls" (eq (include "flotilla.tls" .) "true")
  "dataDirectory" (printf "%s/%s" .Values.hostDirectory .Release.Name) }}
{{- $pod := (include (print .Template.BasePath "/statefulset.yaml") . | fromYaml).spec.template.spec }}
{{- $hooks := dict "check" "pre-upgrade,pre-rollback" "apply" "post-install,post-upgrade,post-rollback" "uninstall" "pre-delete" }}
{{- range $hook, $events := $hooks }}
{{- $name := printf "%s-%s" $.Release.Name $hook }}
{{- $annotations := dict "helm.sh/hook" $events "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded,hook-failed" }}
{{- $metadata := dict "name" $name "namespace" $.Release.Namespace "annotations" $annotations }}
{{- $subjects := list (dict "kind" "ServiceAccount" "name" $name "namespace" $.Release.Namespace) }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ toJson $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ toJson $metadata }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote $.Release.Name }}], verbs: [get, patch] }
  - { apiGroups: [''], resources: [configmaps], resourceNames: [{{ quote $.Release.Name }}], verbs: [get] }
  - { apiGroups: [''], resources: [pods], verbs: [list] }
  {{- if eq $hook "apply" }}
  - { apiGroups: [''], resources: [pods], verbs: [patch, delete] }
  - { apiGroups: [apps], resources: [controllerrevisions], verbs: [list] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ toJson $metadata }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: {{ toJson $subjects }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{ toJson (omit $metadata "namespace") }}
rules:
  {{- if ne $hook "uninstall" }}
  - { apiGroups: [''], resources: [nodes], verbs: [list] }
  {{- else }}
  - { apiGroups: [''], resources: [services], verbs: [list] }
  - { apiGroups: [''], resources: [services/status], verbs: [patch] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses, ingressclasses], verbs: [list] }
  - { apiGroups: [networking.k8s.io], resources: [ingresses/status], verbs: [patch] }
  - { apiGroups: [gateway.networking.k8s.io], resources: [gateways, gatewayclasses], verbs: [list] }
  - { apiGroups: [gateway.networking.k8s.io], resources: [gateways/status], verbs: [patch] }
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{ toJson (omit $metadata "namespace") }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }} }
subjects: {{ toJson $subjects }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  annotations:
    helm.sh/hook: {{ $events }}
    helm.sh/hook-weight: '1'
    # A failed Job stays for its log.
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    spec:
      restartPolicy: Never
      serviceAccountName: {{ $name }}
      # The Job connects to the nodes as they connect to each other, so no firewall or network policy needs a change.
      {{- pick $pod "hostNetwork" "dnsPolicy" "enableServiceLinks" "affinity" "tolerations" "priorityClassName" "imagePullSecrets" | toYaml | nindent 6 }}
      containers:
        - name: {{ $hook }}
          image: {{ quote $.Values.image }}
          command: {{ toJson (first $pod.containers).command }}
          args: [{{ $hook }}, {{ toJson $release | quote }}]
          env:
            - name: FLOTILLA_API_TOKENS
              valueFrom: { secretKeyRef: { name: {{ $.Values.secretName | default $.Release.Name }}, key: apiTokens, optional: true } }
            - name: FLOTILLA_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: {{ $.Values.secretName | default $.Release.Name }}, key: clusterSecret, optional: true } }
            {{- if $.Values.apiServer.host }}
            - { name: KUBERNETES_SERVICE_HOST, value: {{ quote $.Values.apiServer.host }} }
            - { name: KUBERNETES_SERVICE_PORT, value: {{ quote $.Values.apiServer.port }} }
            {{- end }}
          resources:
            requests: { cpu: 100m, memory: 128Mi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
{{- end }}
