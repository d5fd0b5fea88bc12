{{- define "coordinator.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 40 | trimSuffix "-" }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 40 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "coordinator.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{/* A value as text. Helm reads numbers in a values file as floats, and would print 20260101 as 2.0260101e+07. */}}
{{- define "coordinator.text" -}}
{{- if and (kindIs "float64" .) (eq (floor .) (float64 .)) }}{{ int64 . }}{{ else }}{{ . }}{{ end }}
{{- end }}

{{/* Labels or annotations. Kubernetes accepts only text, but YAML reads true and 7400 as other types. */}}
{{- define "coordinator.textMap" -}}
{{- $texts := dict -}}
{{- range $key, $value := . }}{{ $_ := set $texts $key (include "coordinator.text" $value) }}{{ end -}}
{{- toYaml $texts -}}
{{- end }}

{{/* A whole number is a build number or a date. A fraction is rejected, because YAML reads 1.10 as 1.1, an older version. */}}
{{- define "coordinator.tag" -}}
{{- $tag := .Values.image.tag -}}
{{- if and (kindIs "float64" $tag) (not (regexMatch "^[0-9]{1,15}$" (include "coordinator.text" $tag))) -}}
{{- fail (printf "image.tag was read as the number %v, which can differ from the tag that you wrote. Put the tag in quotes, or use --set-string." $tag) -}}
{{- end -}}
{{- if kindIs "invalid" $tag }}{{ .Chart.AppVersion }}{{ else }}{{ include "coordinator.text" $tag | default .Chart.AppVersion }}{{ end }}
{{- end }}

{{- define "coordinator.labels" -}}
{{ include "coordinator.selector" . }}
app.kubernetes.io/version: {{ include "coordinator.tag" . | splitList "@" | first | replace ":" "-" | trunc 63 | trimAll "-_." | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* Tools write a digest to image.digest, image.tag or image.repository, and sometimes to several of them. */}}
{{- define "coordinator.image" -}}
{{- $digest := "sha[0-9]+:[a-f0-9]{32,}" -}}
{{- $tag := include "coordinator.tag" . -}}
{{- $digests := list (regexFind $digest .Values.image.repository) (regexFind $digest $tag) .Values.image.digest | compact | uniq -}}
{{- if gt (len $digests) 1 }}{{ fail (printf "The image has different digests: %s. Set only image.digest." (join " and " $digests)) }}{{ end -}}
{{- $repository := regexReplaceAll (print "@" $digest) .Values.image.repository "" -}}
{{- if regexMatch ":[^/]*$" $repository }}{{ fail (printf "image.repository is %s, which includes a tag. Move the tag to image.tag." $repository) }}{{ end -}}
{{ $repository }}{{ with regexReplaceAll (print "@?" $digest) $tag "" }}:{{ . }}{{ end }}{{ range $digests }}@{{ . }}{{ end }}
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

{{/* "true" if each server has a volume. By default, only an installation without volumes stays without them, because
     Kubernetes cannot add claims to a StatefulSet. */}}
{{- define "coordinator.isPersistent" -}}
{{- $chosen := (.Values.persistence).enabled -}}
{{- if kindIs "bool" $chosen -}}
{{- if $chosen }}true{{ end -}}
{{- else -}}
{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "coordinator.name" .) -}}
{{- if or (not $installed) ($installed.spec).volumeClaimTemplates }}true{{ end -}}
{{- end -}}
{{- end }}
