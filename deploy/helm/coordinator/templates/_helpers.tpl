{{- define "coordinator.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 40 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "coordinator.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* A value as text. Helm reads numbers in a values file as floats, and would print 20260101 as 2.0260101e+07. */}}
{{- define "coordinator.text" -}}
{{- if kindIs "float64" . }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{- define "coordinator.tag" -}}
{{- $tag := .Values.image.tag -}}
{{- if and (kindIs "float64" $tag) (ne (floor $tag) (float64 $tag)) -}}
{{- fail (printf "image.tag was read as the number %v, which drops trailing zeros. Put the tag in quotes." $tag) -}}
{{- end -}}
{{- if kindIs "invalid" $tag }}{{ .Chart.AppVersion }}{{ else }}{{ include "coordinator.text" $tag | default .Chart.AppVersion }}{{ end }}
{{- end }}

{{- define "coordinator.labels" -}}
{{ include "coordinator.selector" . }}
app.kubernetes.io/version: {{ include "coordinator.tag" . | splitList "@" | first | replace ":" "-" | trunc 63 | trimAll "-_." | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "coordinator.image" -}}
{{- $tag := include "coordinator.tag" . -}}
{{ .Values.image.repository }}{{ hasPrefix "sha256:" $tag | ternary "@" ":" }}{{ $tag }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/* The host names of the servers: the names of the service and a wildcard for the individual pods. */}}
{{- define "coordinator.hosts" -}}
{{- $name := include "coordinator.name" . -}}
{{- $domain := printf "%s.svc" .Release.Namespace -}}
{{- $hosts := list $name (printf "%s.%s" $name .Release.Namespace) (printf "%s.%s" $name $domain) (printf "%s.%s.cluster.local" $name $domain) (printf "*.%s-silos.%s" $name $domain) -}}
{{- concat $hosts .Values.allowedHosts | join "," -}}
{{- end }}

{{- define "coordinator.certificateSecret" -}}
{{- if .Values.tls.existingSecret }}{{ .Values.tls.existingSecret }}
{{- else if .Values.tls.certManager.issuer }}{{ include "coordinator.name" . }}-certificate
{{- else }}{{ fail "Set tls.existingSecret or tls.certManager.issuer. Connections to and between the servers require TLS. See docs/operations/containers.md for the commands." }}
{{- end }}
{{- end }}

{{/*
A connection string, either from a key of the user's secret or for a CloudNativePG cluster. The CloudNativePG password
is read from a file for each new connection, so a password change needs no restart.
*/}}
{{- define "coordinator.connectionString" -}}
{{- $root := index . 0 -}}
{{- $key := index . 1 -}}
{{- if $root.Values.databases.cloudNativePg.enabled -}}
value: Host={{ include "coordinator.name" $root }}-{{ $key }}-rw;Database=coordinator;Username=coordinator;Passfile=/databases/{{ $key }}
{{- else -}}
valueFrom:
  secretKeyRef: {name: {{ required "Set databases.existingSecret or databases.cloudNativePg.enabled." $root.Values.databases.existingSecret }}, key: {{ $key }}}
{{- end }}
{{- end }}

{{/* The keys of all databases, separated by commas. The first is used for ConnectionStrings:Coordinator. */}}
{{- define "coordinator.databaseKeys" -}}
{{- prepend .Values.databases.peerKeys .Values.databases.silosKey | compact | uniq | join "," | required "Set databases.peerKeys or databases.silosKey." -}}
{{- end }}

{{/* A pod that is not ready must not block a node drain. This policy requires Kubernetes 1.27 or later. */}}
{{- define "coordinator.evictsUnhealthy" -}}
{{- if semverCompare ">=1.27-0" .Capabilities.KubeVersion.Version }}unhealthyPodEvictionPolicy: AlwaysAllow{{ end }}
{{- end }}

{{/* The settings that the "restricted" Pod Security Standard requires, overridden by podSecurityContext. OpenShift
     assigns fsGroup itself. */}}
{{- define "coordinator.podSecurity" -}}
{{- $restricted := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- $_ := set $restricted "fsGroup" 1654 -}}
{{- end -}}
{{- mergeOverwrite $restricted (deepCopy (.Values.podSecurityContext | default dict)) | toYaml }}
{{- end }}

{{- define "coordinator.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}
