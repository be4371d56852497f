# Three nodes in Kubernetes:
#
#   kubectl create secret generic redoubt \
#     --from-literal=password="$(openssl rand -hex 16)" \
#     --from-literal=cluster-secret="$(openssl rand -hex 32)"
#   kubectl apply -f kubernetes.yaml
#
# Clients connect to the service "redoubt", port 6379. All nodes accept all commands.
#
# If the volume of a pod is lost, the pod gets an empty one and joins again automatically, as
# long as a majority of the nodes is running. The node redoubt-1 is then replaced by redoubt-1.2.
#
# To add nodes, scale the set. Pods that are not in REDOUBT_CLUSTER join automatically. To remove
# a node, first remove the last member ("redoubt member remove redoubt-4"). Then scale down and
# delete its volume claim. See docs/OPERATIONS.md#kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: redoubt
  labels: {app.kubernetes.io/name: redoubt}
spec:
  selector: {app.kubernetes.io/name: redoubt}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
# DNS names for the pods. They must resolve before the pods are ready, because nodes become ready
# only after they have found each other.
apiVersion: v1
kind: Service
metadata:
  name: redoubt-nodes
  labels: {app.kubernetes.io/name: redoubt}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: redoubt}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: http, port: 7379, targetPort: http}
    - {name: peer, port: 16379, targetPort: peer}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: redoubt
  labels: {app.kubernetes.io/name: redoubt}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: redoubt}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: redoubt
  labels: {app.kubernetes.io/name: redoubt}
spec:
  serviceName: redoubt-nodes
  replicas: 3
  # Start all pods at the same time, because the first election of a new cluster needs all members.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/name: redoubt}
  template:
    metadata:
      labels: {app.kubernetes.io/name: redoubt}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "7379"
    spec:
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: redoubt}
      containers:
        - name: redoubt
          image: redoubt:0.1.0
          args: [serve]
          env:
            - name: REDOUBT_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: REDOUBT_CLUSTER
              value: redoubt-0=redoubt-0.redoubt-nodes:6379,redoubt-1=redoubt-1.redoubt-nodes:6379,redoubt-2=redoubt-2.redoubt-nodes:6379
            - name: REDOUBT_JOIN
              value: redoubt:6379
            - {name: REDOUBT_LOST_DATA, value: replace}
            - name: REDOUBT_ANNOUNCE
              value: $(REDOUBT_ID).redoubt-nodes:6379
            - name: REDOUBT_REQUIREPASS
              valueFrom: {secretKeyRef: {name: redoubt, key: password}}
            - name: REDOUBT_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: redoubt, key: cluster-secret}}
            # Only needed while the two secrets above are changed. See docs/OPERATIONS.md#changing-secrets.
            - name: REDOUBT_REQUIREPASS_SECOND
              valueFrom: {secretKeyRef: {name: redoubt, key: password-second, optional: true}}
            - name: REDOUBT_CLUSTER_SECRET_SECOND
              valueFrom: {secretKeyRef: {name: redoubt, key: cluster-secret-second, optional: true}}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: http, containerPort: 7379}
            - {name: peer, containerPort: 16379}
          # /livez and /readyz are different: a node that waits for the others is not ready, but must not be
          # restarted.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 300 # loading a large snapshot can take long
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
          resources:
            requests: {cpu: 500m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
