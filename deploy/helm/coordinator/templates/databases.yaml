{{- if .Values.databases.cloudNativePg.enabled }}
{{- $name := include "coordinator.name" . }}
{{- $peers := list }}
{{- range .Values.databases.peerKeys }}{{ $peers = append $peers (printf "%s-%s" $name .) }}{{ end }}
{{- $all := list }}
{{- range include "coordinator.databaseKeys" . | splitList "," }}
{{- $all = append $all (printf "%s-%s" $name .) }}
---
apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: {{ $name }}-{{ . }}
  labels: {{- include "coordinator.labels" $ | nindent 4 }}
  annotations:
    # helm uninstall keeps the database and its data.
    helm.sh/resource-policy: keep
spec:
  # No standby. The peers replicate each other, and a failover to a lagging standby would lose acknowledged writes.
  instances: 1
  # The disruption budget below covers all databases together.
  enablePDB: false
  # The servers never close their connections voluntarily, so waiting for them would only extend the downtime.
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
      autovacuum_naptime: 15s
      idle_in_transaction_session_timeout: 1min
  storage:
    size: {{ $.Values.databases.cloudNativePg.storage.size }}
    {{- with $.Values.databases.cloudNativePg.storage.storageClass }}
    storageClass: {{ . }}
    {{- end }}
  {{- with $.Values.databases.cloudNativePg.resources }}
  resources: {{- toYaml . | nindent 4 }}
  {{- end }}
  # Any change to the affinity restarts all PostgreSQL servers.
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
  # Evict one database at a time.
  minAvailable: {{ sub (len $all) 1 }}
  {{- include "coordinator.evictsUnhealthy" . | nindent 2 }}
  selector:
    matchExpressions:
      - {key: cnpg.io/cluster, operator: In, values: {{ $all | toJson }}}
{{- end }}
{{- end }}
