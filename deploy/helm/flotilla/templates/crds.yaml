{{- /*
These are templates because `helm upgrade` ignores the directory crds. Flotilla validates `spec` itself, so one definition
fits all releases in a cluster: a release leaves a definition alone if it did not create it.
*/}}
{{- if dig "create" true (.Values.crds | default dict) }}
{{- range $kind, $plural := dict "ListenerSettings" "listenersettings" "RouteFilter" "routefilters" }}
{{- $name := printf "%s.flotilla.dev" $plural }}
{{- $existing := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" $name }}
{{- $owner := dig "metadata" "annotations" dict $existing }}
{{- $isOwn := and (eq (get $owner "meta.helm.sh/release-name") $.Release.Name) (eq (get $owner "meta.helm.sh/release-namespace") $.Release.Namespace) }}
{{- if or (not $existing) $isOwn }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: {{ $name }}
  annotations:
    # Deleting a definition would delete all objects of its kind.
    helm.sh/resource-policy: keep
spec:
  group: flotilla.dev
  scope: Namespaced
  names: { kind: {{ $kind }}, plural: {{ $plural }}, categories: [flotilla] }
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: { status: {} }
      additionalPrinterColumns:
        - { name: Accepted, type: string, jsonPath: '.status.conditions[?(@.type=="Accepted")].status' }
        - { name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Accepted")].message' }
        - { name: Age, type: date, jsonPath: .metadata.creationTimestamp }
      schema:
        openAPIV3Schema:
          type: object
          required: [spec]
          properties:
            spec:
              description: Flotilla validates these fields, and reports errors in the condition Accepted.
              type: object
              x-kubernetes-preserve-unknown-fields: true
            status:
              type: object
              properties:
                lastValidSpec:
                  description: Stays in use after an invalid edit that does not concern access.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: { type: string }
                      status: { type: string }
                      reason: { type: string }
                      message: { type: string }
                      observedGeneration: { type: integer, format: int64 }
                      lastTransitionTime: { type: string, format: date-time }
{{- end }}
{{- end }}
{{- end }}
