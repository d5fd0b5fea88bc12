{{- if and .Values.tls.certManager.issuer (not .Values.tls.existingSecret) }}
{{- $name := include "coordinator.name" . }}
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ $name }}
  labels: {{- include "coordinator.labels" . | nindent 4 }}
spec:
  secretName: {{ $name }}-certificate
  commonName: {{ $name }}
  dnsNames:
    {{- range splitList "," (include "coordinator.hosts" .) }}
    - {{ . | quote }}
    {{- end }}
  # Each server is both a TLS client and a TLS server to the other servers.
  usages: [digital signature, server auth, client auth]
  privateKey: {algorithm: ECDSA, rotationPolicy: Always}
  issuerRef:
    name: {{ .Values.tls.certManager.issuer }}
    kind: {{ .Values.tls.certManager.issuerKind }}
{{- end }}
