apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}
  labels: { {{- include "redoubt.labels" (list . "clients") -}} }
spec:
  selector: { {{- include "redoubt.labels" (list . "node") -}} }
  ports:
    - {name: redis, port: 6379, targetPort: redis}
---
# The names of the pods. They must resolve before the pods are ready, because nodes become ready only
# after they have found each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}-nodes
  labels: { {{- include "redoubt.labels" (list . "node") -}} }
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { {{- include "redoubt.labels" (list . "node") -}} }
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: http, port: 7379, targetPort: http}
    - {name: peer, port: 16379, targetPort: peer}
