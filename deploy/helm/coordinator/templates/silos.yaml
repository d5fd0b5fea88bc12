{{- define "coordinator.defaultOptions" }}
{{- $name := include "coordinator.name" . }}
- name: Coordinator__Host
  value: Orleans
- name: Coordinator__Listen
  value: https://*:7400
- name: Coordinator__DataFolder
  value: /data
- name: Coordinator__RequireAuthentication
  value: "true"
- name: Coordinator__OperatorTokenFile
  value: /operator/token
- name: Coordinator__AllowedHosts
  value: {{ include "coordinator.hosts" . | quote }}
- name: Coordinator__Certificate__File
  value: /certificates/tls.crt
- name: Coordinator__Certificate__Key
  value: /certificates/tls.key
- name: Coordinator__Orleans__CertificateAuthority
  value: /certificates/ca.crt
{{- if not .Values.tls.existingSecret }}
# The issuer may also sign certificates for other workloads, so accept only this name.
- name: Coordinator__Orleans__CertificateNames
  value: {{ $name }}
{{- end }}
- name: Coordinator__Orleans__Tls
  value: Require
- name: Coordinator__Orleans__ClusterId
  value: {{ $name }}
- name: Coordinator__Orleans__SiloName
  value: $(POD_NAME)
- name: Coordinator__Orleans__Url
  value: https://$(POD_NAME).{{ $name }}-silos.{{ .Release.Namespace }}.svc:7400
- name: Coordinator__Orleans__Endpoint
  valueFrom: {fieldRef: {fieldPath: status.podIP}}
# Kubernetes 1.35 and later copy this label from the node. On earlier versions it is empty, and peers are
# spread across servers without regard to zones.
- name: Coordinator__Orleans__Zone
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
{{- end }}

{{- $name := include "coordinator.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "coordinator.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-silos
  selector:
    matchLabels: {{- include "coordinator.selector" . | nindent 6 }}
  # The servers can start in any order. An upgrade replaces one server at a time, and continues when that server is
  # ready. Readiness waits until the peers have moved back and caught up. A fixed delay is no substitute, and some
  # Kubernetes versions ignore minReadySeconds with this policy.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  template:
    metadata:
      labels:
        {{- include "coordinator.selector" . | nindent 8 }}
        {{- with omit (.Values.podLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" }}
        {{- include "coordinator.textMap" . | nindent 8 }}
        {{- end }}
      {{- $annotations := .Values.podAnnotations | default dict }}
      {{- if and .Values.databases.existingSecret (not .Values.databases.cloudNativePg.enabled) }}
      {{- /* Connection strings are read only at startup. This annotation makes "helm upgrade" restart the servers one
             at a time when the secret has changed. */}}
      {{- with lookup "v1" "Secret" .Release.Namespace .Values.databases.existingSecret }}
      {{- $annotations = merge (dict "coordinator/databases" .metadata.resourceVersion) $annotations }}
      {{- end }}
      {{- end }}
      {{- with $annotations }}
      annotations: {{- include "coordinator.textMap" . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # A server stops within 9 s.
      terminationGracePeriodSeconds: 30
      securityContext: {{- include "coordinator.podSecurity" . | nindent 8 }}
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ . }}
        {{- end }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- include "coordinator.textMap" . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      affinity:
        podAntiAffinity:
          {{- if eq .Values.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "coordinator.selector" . | nindent 18 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- /* A node with a server and another peer's database stops two peers when it fails. */}}
            - weight: 25
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchExpressions:
                    - {key: cnpg.io/cluster, operator: Exists}
          {{- if ne .Values.antiAffinity "required" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "coordinator.selector" . | nindent 20 }}
          {{- end }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "coordinator.selector" . | nindent 14 }}
      containers:
        - name: silo
          image: {{ include "coordinator.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext: {{- include "coordinator.containerSecurity" . | nindent 12 }}
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- /* Server-side apply rejects duplicate names, so omit the defaults that the user overrides. */}}
            {{- $overridden := list }}
            {{- range $option, $_ := .Values.options }}{{ $overridden = printf "coordinator:%s" $option | replace ":" "__" | lower | append $overridden }}{{ end }}
            {{- range .Values.extraEnv }}{{ $overridden = lower .name | append $overridden }}{{ end }}
            {{- range include "coordinator.defaultOptions" . | fromYamlArray }}
            {{- if not (has (lower .name) $overridden) }}
            {{- list . | toYaml | nindent 12 }}
            {{- end }}
            {{- end }}
            - name: ConnectionStrings__Coordinator
              {{- include "coordinator.connectionString" (list . (include "coordinator.databaseKeys" . | splitList "," | first)) | nindent 14 }}
            {{- range .Values.databases.peerKeys }}
            - name: Coordinator__Orleans__Databases__{{ . }}
              {{- include "coordinator.connectionString" (list $ .) | nindent 14 }}
            {{- end }}
            {{- range $option, $value := .Values.options }}
            - name: Coordinator__{{ $option | replace ":" "__" }}
              value: {{ include "coordinator.text" $value | quote }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: clients, containerPort: 7400}
            - {name: silos, containerPort: 11111}
            - {name: orleans, containerPort: 30000}
          readinessProbe:
            httpGet: {path: /health/ready, port: clients, scheme: HTTPS}
            periodSeconds: 2
            timeoutSeconds: 2
          # Restart only an unresponsive process. A restart does not help a server that is merely not ready.
          livenessProbe:
            httpGet: {path: /health/live, port: clients, scheme: HTTPS}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          lifecycle:
            preStop:
              # Wait until the service stops routing requests to this pod.
              exec: {command: [sleep, "3"]}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: temporary, mountPath: /tmp}
            - {name: certificates, mountPath: /certificates, readOnly: true}
            - {name: operator, mountPath: /operator, readOnly: true}
            {{- if .Values.databases.cloudNativePg.enabled }}
            - {name: databases, mountPath: /databases, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- if not (include "coordinator.isPersistent" .) }}
        - {name: data, emptyDir: {}}
        {{- end }}
        - {name: temporary, emptyDir: {}}
        - name: certificates
          secret: {secretName: {{ include "coordinator.certificateSecret" . }}}
        - name: operator
          secret:
            secretName: {{ required "Set operatorToken.existingSecret: kubectl create secret generic coordinator-operator --from-literal=token=$(openssl rand -hex 24)" .Values.operatorToken.existingSecret }}
            items:
              - {key: {{ .Values.operatorToken.key }}, path: token}
        {{- if .Values.databases.cloudNativePg.enabled }}
        - name: databases
          projected:
            sources:
              {{- range include "coordinator.databaseKeys" . | splitList "," }}
              - secret: {name: {{ $name }}-{{ . }}-app, items: [{key: pgpass, path: {{ . }}}]}
              {{- end }}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  {{- if include "coordinator.isPersistent" . }}
  # A claim template is immutable, so it must not have labels that change with the chart's version.
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with (.Values.persistence).storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ (.Values.persistence).size | default "1Gi" | quote }}
  {{- end }}
