{{- /*
Kubernetes replaces running pods even while another one is missing. The hooks prevent that with a partition. This policy
covers changes without them: --no-hooks and `kubectl rollout restart`. It exempts a cluster without a majority and an
unfinished rollout, because the change may be their repair.
*/}}
{{- $api := "admissionregistration.k8s.io/v1" }}
{{- $name := printf "%s-restarts" .Release.Name }}
{{- $isInstalled := false }}
{{- if .Capabilities.APIVersions.Has (print $api "/ValidatingAdmissionPolicy") }}
{{- $isInstalled = lookup $api "ValidatingAdmissionPolicyBinding" "" $name }}
apiVersion: {{ $api }}
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "flotilla.labels" . | nindent 4 }}
spec:
  failurePolicy: Ignore
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
        resourceNames: [{{ quote .Release.Name }}]
        scope: Namespaced
  validations:
    - expression: >-
        object.spec.template == oldObject.spec.template
        || object.spec.updateStrategy.type == 'OnDelete'
        || object.spec.updateStrategy.?rollingUpdate.?partition.orValue(0) > 0
        || oldObject.status.?readyReplicas.orValue(0) >= oldObject.spec.replicas
        || oldObject.status.?readyReplicas.orValue(0) * 2 <= oldObject.spec.replicas
        || oldObject.status.currentRevision != oldObject.status.updateRevision
      message: >-
        a pod of Flotilla is not ready, so replacing the others could end the quorum.
        Bring it back first, or run helm upgrade with its hooks
---
apiVersion: {{ $api }}
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "flotilla.labels" . | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}

{{- /* Helm creates the policy after it has changed the StatefulSet, so the first upgrade needs a check of its own. */}}
{{- if and .Release.IsUpgrade (not $isInstalled) }}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $ready := dig "status" "readyReplicas" 0 $set | int }}
{{- $replicas := dig "spec" "replicas" 0 $set | int }}
{{- $isHeld := dig "spec" "updateStrategy" "rollingUpdate" "partition" 0 $set }}
{{- if and (not $isHeld) (lt $ready $replicas) (gt (mul $ready 2) $replicas) }}
{{- range $machine, $_ := .Values.machines }}
{{- $node := lookup "v1" "Node" "" $machine }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $node }}
{{- if eq .type "Ready" }}{{ $isReady = eq .status "True" }}{{ end }}
{{- end }}
{{- if or (not $isReady) (dig "spec" "unschedulable" false $node) }}
{{- fail (printf "%s is down or drained, so replacing the other pods could end the quorum. Bring it back first, or replace it in machines" $machine) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
