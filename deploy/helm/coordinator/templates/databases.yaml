{{- if .Values.databases.cloudNativePg.enabled }}
{{- $name := include "coordinator.name" . }}
{{- $peers := list }}
{{- range .Values.databases.peerKeys }}{{ $peers = append $peers (printf "%s-%s" $name .) }}{{ end }}
{{- $all := prepend $peers (printf "%s-%s" $name .Values.databases.silosKey) }}
{{- range prepend .Values.databases.peerKeys .Values.databases.silosKey }}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: {{ $name }}-{{ . }}
  labels: {{- include "coordinator.labels" $ | nindent 4 }}
  annotations:
    # What is stored outlives the release: helm uninstall leaves it.
    helm.sh/resource-policy: keep
spec:
  # One alone: the peers are each other's replicas, and a standby that lags would lose what was acknowledged.
  instances: 1
  # The budget below counts over all of them.
  enablePDB: false
  # The silos' connections stay open for as long as they are let: waiting for them would only make the pause longer.
  smartShutdownTimeout: 0
  {{- with $.Values.databases.cloudNativePg.imageName }}
  imageName: {{ . }}
  {{- end }}
  bootstrap:
    initdb:
      database: coordinator
      owner: coordinator
      postInitApplicationSQL:
        - GRANT pg_read_all_stats TO coordinator
  postgresql:
    parameters:
      max_connections: "200"
      autovacuum_naptime: 5s
      idle_in_transaction_session_timeout: 1min
  storage:
    size: {{ $.Values.databases.cloudNativePg.storage.size }}
    {{- with $.Values.databases.cloudNativePg.storage.storageClass }}
    storageClass: {{ . }}
    {{- end }}
  {{- with $.Values.databases.cloudNativePg.resources }}
  resources: {{- toYaml . | nindent 4 }}
  {{- end }}
  # Whatever changes in it starts all servers anew.
  affinity:
    additionalPodAntiAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
        - weight: 100
          podAffinityTerm:
            topologyKey: kubernetes.io/hostname
            labelSelector:
              matchExpressions:
                - {key: cnpg.io/cluster, operator: In, values: {{ $peers | toJson }}}
{{- end }}
{{- if gt (len $peers) 2 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}-databases
  labels: {{- include "coordinator.labels" . | nindent 4 }}
spec:
  # One at a time, the silos' own among them: without that no peer of a drained silo is started elsewhere, and with a second peer's database
  # away the majority would be.
  minAvailable: {{ sub (len $all) 1 }}
  {{- include "coordinator.evictsUnhealthy" . | nindent 2 }}
  selector:
    matchExpressions:
      - {key: cnpg.io/cluster, operator: In, values: {{ $all | toJson }}}
{{- end }}
{{- end }}
