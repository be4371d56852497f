apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}
  labels: {{ include "redoubt.labelsWith" (list . "clients" .Values.service.labels) }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: { {{- include "redoubt.labels" (list . "node") -}} }
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    {{- range $name, $port := .Values.service.extraPorts }}
    - {name: {{ quote $name }}, port: {{ int $port }}}
    {{- end }}
---
# DNS caches the old IP addresses of new pods. The address of this service never changes, so the nodes find
# each other through it at once, also if all pods are new.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}-peers
  labels: { {{- include "redoubt.labels" (list . "peers") -}} }
spec:
  publishNotReadyAddresses: true
  selector: { {{- include "redoubt.labels" (list . "node") -}} }
  ports:
    - {name: peer, port: 16379, targetPort: peer}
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
