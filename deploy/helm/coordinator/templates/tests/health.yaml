apiVersion: v1
kind: Pod
metadata:
  name: {{ include "coordinator.name" . }}-test
  labels:
    app.kubernetes.io/managed-by: {{ .Release.Service }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  restartPolicy: Never
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- include "coordinator.podSecurity" . | nindent 4 }}
  {{- with .Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ . }}
    {{- end }}
  {{- end }}
  containers:
    # Checks that the service is ready and presents a certificate that clients trust.
    - name: health
      image: {{ include "coordinator.image" . }}
      securityContext: {{- include "coordinator.containerSecurity" . | nindent 8 }}
      args: [health, ready, --url, "https://{{ include "coordinator.name" . }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port }}"]
      env:
        - {name: COORDINATOR_CA, value: /certificates/ca.crt}
      volumeMounts:
        - {name: certificates, mountPath: /certificates, readOnly: true}
  volumes:
    - name: certificates
      secret:
        secretName: {{ include "coordinator.certificateSecret" . }}
        items: [{key: ca.crt, path: ca.crt}]
