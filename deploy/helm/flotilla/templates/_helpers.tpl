{{- define "flotilla.labels" -}}
app.kubernetes.io/name: flotilla
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* The node ID for the name of a Node, which may have dots. */}}
{{- define "flotilla.nodeId" -}}
{{ . | replace "." "-" | trunc 63 }}
{{- end }}

{{/* HOST:PORT for a list of an IP address and a port. */}}
{{- define "flotilla.endpoint" -}}
{{ if contains ":" (first .) }}[{{ first . }}]{{ else }}{{ first . }}{{ end }}:{{ last . }}
{{- end }}

{{/*
"true" if the nodes derive their CA from the cluster secret, otherwise "false". The default is here, because
`helm upgrade --reuse-values` does not read values.yaml of the new chart.
*/}}
{{- define "flotilla.tls" -}}
{{- $own := pick (.Values.settings | default dict) "tlsCa" "tlsCaKey" "tlsCert" "tlsKey" "apiTlsCa" "apiTlsCert" "apiTlsKey" }}
{{- and (ne (toString .Values.tls) "false") (empty $own) }}
{{- end }}
