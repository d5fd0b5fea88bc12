{{- define "coordinator.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 40 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "coordinator.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "coordinator.labels" -}}
{{ include "coordinator.selector" . }}
app.kubernetes.io/version: {{ .Values.image.tag | default .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{- define "coordinator.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end }}

{{/* The names by which silos are called: through the service, and each by its own. */}}
{{- define "coordinator.hosts" -}}
{{- $name := include "coordinator.name" . -}}
{{- $domain := printf "%s.svc" .Release.Namespace -}}
{{- $hosts := list $name (printf "%s.%s" $name .Release.Namespace) (printf "%s.%s" $name $domain) (printf "%s.%s.cluster.local" $name $domain) (printf "*.%s-silos.%s" $name $domain) -}}
{{- concat $hosts .Values.allowedHosts | join "," -}}
{{- end }}

{{- define "coordinator.certificateSecret" -}}
{{- if .Values.tls.existingSecret }}{{ .Values.tls.existingSecret }}
{{- else if .Values.tls.certManager.issuer }}{{ include "coordinator.name" . }}-certificate
{{- else }}{{ fail "Set tls.existingSecret or tls.certManager.issuer: silos and their clients are encrypted. docs/containers.md has the commands." }}
{{- end }}
{{- end }}

{{/*
A connection string: a key of the user's secret; or of a CloudNativePG cluster, whose password is in a file that is read for each new connection,
so that another one needs no restart.
*/}}
{{- define "coordinator.connectionString" -}}
{{- $root := index . 0 -}}
{{- $key := index . 1 -}}
{{- if $root.Values.databases.cloudNativePg.enabled -}}
value: Host={{ include "coordinator.name" $root }}-{{ $key }}-rw;Database=coordinator;Username=coordinator;Passfile=/databases/{{ $key }}
{{- else -}}
valueFrom:
  secretKeyRef: {name: {{ required "Set databases.existingSecret, or databases.cloudNativePg.enabled." $root.Values.databases.existingSecret }}, key: {{ $key }}}
{{- end }}
{{- end }}

{{/* A pod that isn't ready counts for nothing, and must not keep a node from being drained. Kubernetes before 1.27 doesn't know that. */}}
{{- define "coordinator.evictsUnhealthy" -}}
{{- if semverCompare ">=1.27-0" .Capabilities.KubeVersion.Version }}unhealthyPodEvictionPolicy: AlwaysAllow{{ end }}
{{- end }}

{{/* What the "restricted" Pod Security Standard asks for, and podSecurityContext over it. OpenShift chooses the group of volumes itself. */}}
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
