{{- if not .Values.auth.existingSecret }}
{{- $name := include "redoubt.name" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- if not $data }}
  {{- if .Release.IsUpgrade }}
    {{- fail (printf "the secret %s was not found, and running nodes would refuse a new one. Create it again, or set auth.existingSecret. For a dry run, use --dry-run=server" $name) }}
  {{- end }}
  {{- $data = dict "password" (.Values.auth.password | default (randAlphaNum 32) | b64enc) "cluster-secret" (randAlphaNum 48 | b64enc) }}
{{- else if and .Values.auth.password (ne (b64enc .Values.auth.password) $data.password) }}
  {{- fail (printf "auth.password is not the password in the secret %s. To change it, use auth.existingSecret" $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: { {{- include "redoubt.labels" (list . "node") -}} }
  # It stays after "helm uninstall", like the volumes.
  annotations: {helm.sh/resource-policy: keep}
# A tool that cannot look up this secret renders new values each time. Kubernetes refuses them.
immutable: true
data: {{ toJson $data }}
{{- end }}
