# docs/KUBERNETES.md of redoubt explains these values.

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
# The chart refuses an upgrade while a pod is not ready, because it would stop a second one.
# Set this for an upgrade that repairs that pod.
allowUnreadyPods: false

# Pods with empty volumes start a new cluster only while a job of the chart runs. With auto, that job belongs to the
# installation. Tools that use "helm template" always install: set false there when the cluster runs.
# true is for one upgrade that gives up the data of a cluster whose volumes are all lost.
newCluster: auto

# The service for clients, with port 6379.
service:
  type: ClusterIP
  annotations: {}
  labels: {}
  # More ports of the nodes. {http: 7379} is the console and the REST API. {cluster: 6479} needs
  # settings.cluster-addr.
  extraPorts: {}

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

# More variables, in the form of Kubernetes. Use them for settings from a Secret, such as REDOUBT_MASTERAUTH.
# The pods for backups and for "helm test" get them too.
extraEnv: []
# More volumes for the nodes, for example for an aclfile.
extraVolumes: []
extraVolumeMounts: []

# The data may take a third of a volume, also if that is more than the memory.
# Kubernetes refuses a later change of these two.
storage:
  size: 20Gi
  className: "" # default: that of the Kubernetes cluster

# The memory holds the keys and the values that are in use. The other values are only on the volume.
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
podLabels: {}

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

# For a majority of volumes that is lost for good. The name of a pod stops all nodes, and creates a suspended job
# that makes a new cluster of this pod's volume. Only you start that job, because it may lose writes.
recover:
  pod: ""
