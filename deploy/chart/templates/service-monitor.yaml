{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "redoubt.name" . }}
  labels: {{ toJson .Values.serviceMonitor.labels }}
spec:
  selector:
    matchLabels: { {{- include "redoubt.labels" (list . "node") -}} }
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval }}
      {{- if eq (include "redoubt.scheme" .) "HTTPS" }}
      scheme: https
      tlsConfig:
        serverName: {{ include "redoubt.host" . }}
        ca: {secret: {name: {{ quote .Values.tls.existingSecret }}, key: ca.crt}}
      {{- end }}
      # The alerts and the dashboard need one job for each cluster, with a name that begins with "redoubt".
      relabelings:
        - {action: replace, targetLabel: job, replacement: "redoubt/{{ .Release.Namespace }}/{{ .Release.Name }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
