# The number of servers, one per pod. Any server can handle any request.
replicas: 3

image:
  # The image is not in a public registry. Build it with: docker build -t REGISTRY/coordinator .
  repository: coordinator
  tag: "" # Defaults to the chart's appVersion. Quote a tag such as "1.0" or "007", which YAML would read as 1 or 7.
  digest: "" # Pins the image, for example sha256:4f1c….
  pullPolicy: IfNotPresent
  pullSecrets: [] # The names of image pull secrets.

databases:
  # To use your own PostgreSQL servers, name a secret with one connection string for each peer (peerKeys). Use an odd
  # number of peers, each on its own PostgreSQL server.
  existingSecret: ""
  # An additional database. Set it to "" for a new installation. An installation of version 0.1.0 needs it until the
  # upgrade is confirmed. If peerKeys is empty, all peers use this database.
  silosKey: silos
  peerKeys: [peer1, peer2, peer3]

  # Alternatively, the CloudNativePG operator runs one PostgreSQL server for each of peerKeys and one for silosKey.
  cloudNativePg:
    enabled: false
    imageName: "" # Defaults to the operator's image.
    storage:
      size: 20Gi
      storageClass: "" # Defaults to the cluster's default storage class.
    resources: {}

# A volume for each server's data directory, whose durability markers reveal a restored or emptied database. Kubernetes
# rejects an upgrade that changes these values (see docs/operations/containers.md).
persistence:
  enabled: null # By default, a new installation has volumes, and an existing one stays as it is.
  size: 1Gi
  storageClass: "" # Defaults to the cluster's default storage class.

tls:
  # A secret with tls.crt, tls.key and ca.crt. The certificate must cover the host names that NOTES.txt prints, and must
  # allow both server and client authentication.
  existingSecret: ""
  # Alternatively, cert-manager issues the certificate. The issuer must be a private authority, such as CA or Vault.
  certManager:
    issuer: ""
    issuerKind: Issuer

# A secret with the operator token, which has all permissions and must be at least 20 characters long. Without an access
# policy, only the operator can administer the cluster.
operatorToken:
  existingSecret: ""
  key: token

# Additional host names of the servers, such as that of an ingress. The certificate must include them too.
allowedHosts: []

# Server options by their name under "Coordinator", for example {Groups: 16, "Backup:Folder": /backup}. See
# docs/reference/options.md.
options: {}

# Additional environment variables, volumes and mounts, in Kubernetes syntax.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# Overrides the chart's pod security context. The default includes fsGroup 1654, which lets the server write to mounted
# volumes, except on OpenShift, which assigns the group itself.
podSecurityContext: {}

resources:
  requests: {cpu: "1", memory: 1Gi}
  limits: {memory: 2Gi}

# Two servers on one node fail together. With "required", a pod stays pending until it can have its own node.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podLabels: {}
podAnnotations: {}

service:
  type: ClusterIP
  port: 7400
  annotations: {}

# A ServiceMonitor for the Prometheus operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
  # A secret with an access token that has the "observe" permission.
  tokenSecret: ""
  tokenKey: token
