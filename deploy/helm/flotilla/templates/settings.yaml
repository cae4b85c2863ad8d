{{- if not .Values.machines }}
{{- fail "machines is empty; name the Nodes that run Flotilla, as in --set machines.worker-1=192.0.2.11" }}
{{- end }}
{{- /* Peers are IP addresses, so that the nodes find each other while cluster DNS is down. */}}
{{- $peers := dict }}
{{- range $name, $address := .Values.machines }}
{{- $_ := set $peers (include "flotilla.nodeId" $name) (include "flotilla.endpoint" (list $address $.Values.raftPort)) }}
{{- end }}
{{- $steering := dict "addressRanges" (.Values.addressRanges | default list) }}
{{- with .Values.bgp }}
{{- $_ := set $steering "bgp" . }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "flotilla.labels" . | nindent 4 }}
data:
  initial-config: |
    {{- dict "listeners" list "pools" list "steering" $steering | toYaml | nindent 4 }}
  {{- range $name, $address := .Values.machines }}
  {{- $settings := dict
    "nodeId" (include "flotilla.nodeId" $name)
    "clusterName" $.Release.Name
    "apiListen" (include "flotilla.endpoint" (list $address $.Values.apiPort))
    "raftListen" (include "flotilla.endpoint" (list $address $.Values.raftPort))
    "peers" $peers
    "initialConfig" "/etc/flotilla/initial-config"
    "backupDir" "/var/lib/flotilla/backups"
    "kubernetesInCluster" true
    "kubernetesController" $.Values.controllerName
    "kubernetesDefault" $.Values.defaultLoadBalancer
    "kubernetesTargets" $.Values.targets }}
  {{ $name }}.yaml: |
    {{- mergeOverwrite $settings ($.Values.settings | default dict) | toYaml | nindent 4 }}
  {{- end }}
