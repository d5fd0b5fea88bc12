# Silos, a pod each. Any of them serves every request.
replicas: 3

image:
  # No public registry has it: docker build -t REGISTRY/coordinator .
  repository: coordinator
  tag: "" # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

databases:
  # Your own PostgreSQL servers: a secret with a connection string for each peer, and one for the silos themselves. An odd
  # number of peers, each on a server of its own; without any, all peers are in the silos' database.
  existingSecret: ""
  silosKey: silos
  peerKeys: [peer1, peer2, peer3]

  # Or servers that the CloudNativePG operator runs: one for each of peerKeys, and one for the silos.
  cloudNativePg:
    enabled: false
    imageName: "" # default: the operator's
    storage:
      size: 20Gi
      storageClass: "" # default: the cluster's
    resources: {}

tls:
  # A secret with tls.crt, tls.key and ca.crt, for the names that NOTES.txt tells, for servers and clients.
  existingSecret: ""
  # Or one that cert-manager keeps; the issuer has to be an authority of your own (CA, Vault, …).
  certManager:
    issuer: ""
    issuerKind: Issuer

# A secret with the token of whoever may do everything: 20 characters or more. Without a policy nobody else may administer.
operatorToken:
  existingSecret: ""
  key: token

# Further names by which the silos are called, such as that of an ingress: the certificate has to have them too.
allowedHosts: []

# Any option of a silo, by its name below "Coordinator": {Groups: 16, "Backup:Folder": /backup}. docs/options.md lists them.
options: {}

# What the options may need: environment variables, volumes and mounts, as Kubernetes writes them.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Of the pods, over what the chart sets: among it fsGroup 1654, by which the silo may write to mounted volumes, but not on OpenShift,
# which chooses that group itself.
podSecurityContext: {}

resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 2Gi}

# Two silos on one node are lost together. "required": a silo without a node of its own waits for one.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

service:
  type: ClusterIP
  port: 7400
  annotations: {}

# For the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # A secret with a token that may "observe".
  tokenSecret: ""
  tokenKey: token
