# docs/INSTALL.md of redoubt explains these values.

image:
  repository: redoubt
  tag: "" # default: the version of the chart
  pullPolicy: IfNotPresent
  pullSecrets: [] # names

# The number of nodes. The first three found the cluster, and the others join it.
replicas: 3
# The chart refuses to lower replicas, unless this value has the same number.
# Set it after you have removed the other members with "redoubt member remove".
membersRemovedDownTo: 0

auth:
  # The password of the clients. Default: a random one. It is used only at the first installation.
  password: ""
  # Your own Secret with the keys password and cluster-secret, in place of the one that the chart creates.
  # You need it with Argo CD and all other tools that use "helm template".
  existingSecret: ""

tls:
  # A Secret with tls.crt, tls.key and ca.crt, as cert-manager writes it. It turns on TLS for all ports.
  existingSecret: ""
  # Also accept plain text. Use it while you turn TLS on or off in a running cluster.
  optional: false
  # Clients of port 6379 need a certificate of the authority. The HTTP port 7379 asks for none, because
  # the probes have none. There the password alone protects the keys, unless a NetworkPolicy closes it.
  clientCertificates: true

# More settings of the nodes, for example {maxmemory: 400mb, changes-retention: 24h}.
settings: {}

# Kubernetes refuses a later change of these two.
storage:
  size: 20Gi
  className: "" # default: that of the Kubernetes cluster

# A node keeps data up to a little less than a quarter of the memory limit.
# A limit for the CPU delays heartbeats, so there is none.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

antiAffinity:
  # required: two nodes never share a machine. preferred: they may, so one failure can take a majority.
  mode: required
  topologyKey: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# Lets "kubectl drain" stop only one node at a time.
disruptionBudget:
  enabled: true

# For the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}

backup:
  # s3://BUCKET/PREFIX, or /backup/DIRECTORY with existingClaim. It turns on backups.
  to: ""
  every: 10s
  keep: 30d
  # The values below also apply to a restore.
  existingClaim: "" # a volume claim, mounted at /backup
  existingSecret: "" # a Secret with variables: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, AWS_ENDPOINT_URL
  serviceAccountName: "" # for a bucket that knows the role of the pod
  resources: {}

# With restore.from, a new release starts no nodes. It only writes a backup into the volume of the first one.
restore:
  from: ""
  until: "" # a time with its zone, such as 2026-03-01T14:05:09Z, or a log index. Default: the newest moment
