{{/* What all pods of the chart have in common. */}}
{{- define "redoubt.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "redoubt.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The passwords and certificates. Nodes and tools read the same variables. */}}
{{- define "redoubt.access" -}}
- name: REDOUBT_REQUIREPASS
  valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . | quote }}, key: password}}
- name: REDOUBT_REQUIREPASS_SECOND
  valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . | quote }}, key: password-second, optional: true}}
{{- include "redoubt.tls" . }}
{{- range .Values.extraEnv }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{- define "redoubt.tls" }}
{{- if .Values.tls.existingSecret }}
- {name: REDOUBT_TLS, value: {{ ternary "optional" "yes" .Values.tls.optional | quote }}}
- {name: REDOUBT_TLS_CERT_FILE, value: /tls/tls.crt}
- {name: REDOUBT_TLS_KEY_FILE, value: /tls/tls.key}
- {name: REDOUBT_TLS_CA_CERT_FILE, value: /tls/ca.crt}
{{- end }}
{{- end }}

{{- define "redoubt.scheme" -}}
{{ if and .Values.tls.existingSecret (not .Values.tls.optional) }}HTTPS{{ else }}HTTP{{ end }}
{{- end }}

{{- define "redoubt.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ quote .Values.storage.size }}}}
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* A value as redoubt reads it. YAML makes a boolean of "no", and Helm prints a million as 1e+06. */}}
{{- define "redoubt.text" -}}
{{ if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}
