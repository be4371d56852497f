{{- if .Values.disruptionBudget.enabled }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "redoubt.name" . }}
  labels: { {{- include "redoubt.labels" (list . "node") -}} }
spec:
  maxUnavailable: 1
  selector:
    matchLabels: { {{- include "redoubt.labels" (list . "node") -}} }
{{- end }}
