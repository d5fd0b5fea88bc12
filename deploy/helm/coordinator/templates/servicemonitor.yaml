{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "coordinator.name" . }}
  labels:
    {{- include "coordinator.labels" . | nindent 4 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- include "coordinator.textMap" . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "coordinator.selector" . | nindent 6 }}
      app.kubernetes.io/component: silos
  endpoints:
    - port: clients
      path: /metrics
      scheme: https
      interval: {{ .Values.serviceMonitor.interval }}
      authorization:
        credentials:
          name: {{ required "Set serviceMonitor.tokenSecret. Prometheus needs an access token to scrape the servers." .Values.serviceMonitor.tokenSecret }}
          key: {{ .Values.serviceMonitor.tokenKey }}
      tlsConfig:
        serverName: {{ include "coordinator.name" . }}
        ca: {secret: {name: {{ include "coordinator.certificateSecret" . }}, key: ca.crt}}
      relabelings:
        # The alerts in deploy/prometheus expect this job name.
        - {targetLabel: job, replacement: coordinator}
{{- end }}
