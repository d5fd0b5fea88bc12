{{- $name := include "coordinator.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "coordinator.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- include "coordinator.textMap" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "coordinator.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: {{ .Values.service.port }}, targetPort: clients}
---
# Gives each server its own DNS name, which the servers use to direct clients to a leader.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-silos
  labels:
    {{- include "coordinator.labels" . | nindent 4 }}
    app.kubernetes.io/component: silos
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "coordinator.selector" . | nindent 4 }}
  ports:
    - {name: clients, port: 7400, targetPort: clients}
    # A strict service mesh allows only the ports that a service declares.
    - {name: silos, port: 11111, targetPort: silos, appProtocol: tcp}
    - {name: orleans, port: 30000, targetPort: orleans, appProtocol: tcp}
---
# The account has no permissions, because the servers do not call the Kubernetes API.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "coordinator.labels" . | nindent 4 }}
automountServiceAccountToken: false
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "coordinator.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  {{- include "coordinator.evictsUnhealthy" . | nindent 2 }}
  selector:
    matchLabels: {{- include "coordinator.selector" . | nindent 6 }}
