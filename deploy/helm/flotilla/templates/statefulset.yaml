{{- $secret := .Values.secretName | default .Release.Name }}
{{- $tls := include "flotilla.tls" . }}
{{- $scheme := eq $tls "true" | ternary "HTTPS" "HTTP" }}
{{- $configMap := include (print .Template.BasePath "/settings.yaml") . | fromYaml }}
{{- /* These are the settings that all machines share. */}}
{{- $settings := omit (get $configMap.data (printf "%s.yaml" (keys .Values.machines | sortAlpha | first)) | fromYaml) "nodeId" "apiListen" "raftListen" "peers" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "flotilla.labels" . | nindent 4 }}
spec:
  replicas: {{ len .Values.machines }}
  serviceName: {{ .Release.Name }}
  # No node of a new cluster becomes ready before a majority runs.
  podManagementPolicy: Parallel
  minReadySeconds: 5
  selector:
    matchLabels: {{- include "flotilla.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "flotilla.labels" . | nindent 8 }}
      annotations:
        # A hook applies the address ranges and the machines, without a restart.
        checksum/settings: {{ list $settings .Values.settings | toYaml | sha256sum }}
        flotilla.dev/machines: {{ toJson .Values.machines | quote }}
        flotilla.dev/tls: {{ quote $tls }}
    spec:
      serviceAccountName: {{ .Release.Name }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 90 }}
      hostNetwork: true
      dnsPolicy: Default
      # A Service with the name flotilla would add variables that look like settings.
      enableServiceLinks: false
      priorityClassName: {{ .Values.priorityClassName | quote }}
      imagePullSecrets: {{- toYaml .Values.imagePullSecrets | nindent 8 }}
      tolerations: {{- toYaml .Values.tolerations | nindent 8 }}
      # The identity and the log of a node belong to its machine, so any pod can run on any of these. The host ports
      # allow only one pod per machine.
      affinity:
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
              {{- range $name, $_ := .Values.machines }}
              - matchFields: [{ key: metadata.name, operator: In, values: [{{ quote $name }}] }]
              {{- end }}
      containers:
        - name: flotilla
          image: {{ required "image is not set; build the Dockerfile and push it to your registry" .Values.image | quote }}
          # This decides whether the node has to join, and then becomes `flotilla node --config /etc/flotilla/$MACHINE.yaml`.
          # With other flags than those of the image's entry point, Node.js would not use the compile cache.
          command:
            - node
            - --single-threaded-gc
            - --disable-sigusr1
            - /opt/flotilla/packages/cli/src/helm/main.js
          args: [start, {{ dict "name" .Release.Name "namespace" .Release.Namespace | toJson | quote }}]
          env:
            - name: MACHINE
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: FLOTILLA_API_TOKENS
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: apiTokens } }
            - name: FLOTILLA_CLUSTER_SECRET
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: clusterSecret } }
            - name: FLOTILLA_KEY
              valueFrom: { secretKeyRef: { name: {{ $secret }}, key: key } }
            # In the ConfigMap, this would keep a pod of the previous version from restarting during an upgrade.
            - { name: FLOTILLA_TLS_FROM_SECRET, value: {{ quote $tls }} }
            {{- with .Values.holdUpgrade }}
            - { name: FLOTILLA_HOLD_UPGRADE, value: {{ quote . }} }
            {{- end }}
            {{- if .Values.apiServer.host }}
            - { name: KUBERNETES_SERVICE_HOST, value: {{ quote .Values.apiServer.host }} }
            - { name: KUBERNETES_SERVICE_PORT, value: {{ quote .Values.apiServer.port }} }
            {{- end }}
          ports:
            - { name: api, containerPort: {{ .Values.apiPort }}, hostPort: {{ .Values.apiPort }} }
            - { name: raft, containerPort: {{ .Values.raftPort }}, hostPort: {{ .Values.raftPort }} }
          startupProbe:
            httpGet: { path: /live, port: api, scheme: {{ $scheme }} }
            periodSeconds: 1
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /live, port: api, scheme: {{ $scheme }} }
            timeoutSeconds: 5
            failureThreshold: 6
          # Without the parameter, the status is 503 until there is something to serve, which would block installations.
          readinessProbe:
            httpGet: { path: '/ready?operational=true', port: api, scheme: {{ $scheme }} }
            periodSeconds: 3
            timeoutSeconds: 5
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            # Kubernetes gives added capabilities only to root.
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              add: [NET_ADMIN, NET_RAW, NET_BIND_SERVICE, SYS_NICE]
          volumeMounts:
            - { name: data, mountPath: /var/lib/flotilla }
            - { name: settings, mountPath: /etc/flotilla, readOnly: true }
            - { name: tmp, mountPath: /tmp }
      volumes:
        - name: data
          hostPath: { path: {{ printf "%s/%s" .Values.hostDirectory .Release.Name | quote }}, type: DirectoryOrCreate }
        - { name: settings, configMap: { name: {{ .Release.Name }} } }
        # For buffered bodies. With an emptyDir, `kubectl drain` would refuse to evict the pod.
        - name: tmp
          hostPath: { path: {{ printf "%s/%s_tmp" .Values.hostDirectory .Release.Name | quote }}, type: DirectoryOrCreate }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "flotilla.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "flotilla.labels" . | nindent 6 }}
