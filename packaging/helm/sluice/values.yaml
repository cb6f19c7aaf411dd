# The manual's pages are docs/operate/kubernetes.md and docs/reference/chart.md.

# NAME, the prefix of all objects, is RELEASE-sluice, or RELEASE if that contains sluice. Both are fixed at the install.
nameOverride: "" # replaces sluice in NAME and in the labels
fullnameOverride: "" # replaces NAME

image:
  # No image is published. This is the name of a local build; push it to your registry and name it here.
  repository: localhost/sluice
  tag: latest
  pullPolicy: IfNotPresent
  pullSecrets: [] # names of Secrets

# Change it with helm upgrade, which drains nodes before it deletes them, and rebalances onto new ones.
replicas: 3

# How many pods start the cluster, 1 or 3. It never changes, and is the lowest number of replicas.
# 0: 3, or 1 if the install has fewer replicas. Helm remembers that, but helm template and Argo CD
# cannot: set 1 for them before such a cluster grows.
bootstrapNodes: 0

# With OnDelete, an update takes no pod while another is down; kubectl rollout status needs deployment/NAME-rollout.
# With RollingUpdate it also accepts the StatefulSet, but Kubernetes may take a second pod, which stops a cluster of three.
updateStrategy: OnDelete

# Refuses a kubectl scale to anything but `replicas` or 0, and any scale-down before the drain.
# It installs ValidatingAdmissionPolicies.
scaleGuard: true

# The label of a Kubernetes node that becomes the rack. It installs a ClusterRole that reads
# nodes; with "" there are no racks.
rackLabel: topology.kubernetes.io/zone

storage:
  size: 20Gi # docs/operate/kubernetes.md says how to grow it
  className: "" # "": the default class

# true turns off TLS, logins and ACLs: whoever reaches a pod may do anything. It is fixed at the install.
insecure: false

secrets:
  # Who generates the Secret NAME-secrets: a CA, the cluster key, and the passwords of the users
  # admin and prometheus. true: Helm, once; but helm template would on every run. hook: a Job, unless
  # the Secret exists, which suits helm template and Argo CD. false: you, before the install:
  #   helm template RELEASE CHART -n NAMESPACE -s templates/secret.yaml | kubectl create -f -
  create: true

tls:
  # A Secret with tls.crt, tls.key and perhaps ca.crt, reloaded when it changes. The external listener
  # serves it. So do the internal listener and HTTPS if it names NAME.NAMESPACE.svc.cluster.local; it must
  # then name *.NAME-nodes.NAMESPACE.svc.cluster.local too. Everything else, and always the traffic
  # between nodes, uses certificates of the generated CA.
  secretName: ""

users:
  # A Secret whose keys are users and whose values are their passwords.
  secretName: ""
  # Arguments of sluice acl allow, such as "shop write --topic orders".
  acls: []

# Names of ConfigMaps. The files of each are deployed as one topology of that name.
topologies: []

# A second listener, with a Service for each pod.
external:
  enabled: false
  type: LoadBalancer # or NodePort
  # What clients are told to dial. $(POD) is the pod's name, as in $(POD).kafka.example.com, and
  # $(HOST_IP) the address of its Kubernetes node, which is the default for NodePort.
  host: ""
  port: 9094 # of each load balancer
  firstNodePort: 31090 # of the first pod; the others follow
  loadBalancerSourceRanges: [] # who may connect, such as 192.0.2.0/24; empty: everyone
  annotations: {}

metrics:
  # Also serves the metric names of Strimzi's Kafka dashboard and alerts. The ServiceMonitor adds their labels.
  strimzi: false

serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}
  # What verifies the nodes, if that is not ca.crt of tls.secretName: {name: NAME-secrets, key: ca.crt}
  # with a public certificate, and {key: tls.crt} with a private one that has no ca.crt.
  caSecret: {}

# The pods of the hook Jobs. A sidecar that never exits keeps a Job from completing.
hooks:
  podAnnotations: {}
  podLabels: {}

# The pod that replaces outdated nodes. It must reach the API server, and port 8484 of the nodes.
rollout:
  podAnnotations: {}
  podLabels: {}

# A DaemonSet of edge agents that send the container logs of every Kubernetes node to a topic. It runs as root
# with host paths, so its namespace must allow privileged pods.
podLogs:
  enabled: false
  topic: pod-logs
  partitions: 6
  topicConfigs: {retention.ms: 259200000}
  # Which folders of /var/log/pods, which are called NAMESPACE_POD_UID: "shop_*" is one namespace.
  pods: "*"
  # Whose stack traces become one record: any of java, python and go.
  multilinePresets: []
  # Lines that wait on the host's disk while the cluster is away.
  capacity: 1000000
  # Where the files in /var/log/pods link to, such as /var/lib/docker/containers.
  extraHostPaths: []
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  nodeSelector: {}
  tolerations: [{operator: Exists}]

# Flags of sluice serve, such as log-level: debug.
settings: {}
# Kafka's broker configs, such as log.retention.hours: 72. $(NAME) reads a variable of extraEnv.
brokerConfigs: {}

resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# How long a pod must be ready before a rolling update takes the next.
minReadySeconds: 10
terminationGracePeriodSeconds: 60 # longer than the setting drain
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

clusterDomain: cluster.local
serviceAccountAnnotations: {}
podAnnotations: {}
podLabels: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# Empty: spread over zones and machines where that is possible.
topologySpreadConstraints: []
# Further ports of the Service, for sources that listen: [{name: syslog, port: 5140}].
extraPorts: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []
