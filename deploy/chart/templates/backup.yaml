{{- if and .Values.backup.to (not .Values.restore.from) }}
{{- $labels := include "redoubt.labels" (list . "backup") }}
{{- $backup := .Values.backup }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "redoubt.name" . }}-backup
  labels: { {{- $labels -}} }
spec:
  # Only one backup at a time may write to a directory.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: { {{- $labels -}} }
  template:
    metadata:
      labels: { {{- $labels -}} }
    spec:
      {{- include "redoubt.pod" . | nindent 6 }}
      serviceAccountName: {{ quote $backup.serviceAccountName }}
      containers:
        - name: backup
          {{- include "redoubt.container" . | nindent 10 }}
          args:
            - backup
            - {{ print "--to=" $backup.to | quote }}
            - --every={{ $backup.every }}
            - --keep={{ $backup.keep }}
            - --addr={{ include "redoubt.host" . }}:6379
          env:
            {{- include "redoubt.access" . | nindent 12 }}
          {{- with $backup.existingSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          resources: {{ toJson $backup.resources }}
          volumeMounts:
            {{- if $backup.existingClaim }}
            - {name: backup, mountPath: /backup}
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        {{- with $backup.existingClaim }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- with .Values.tls.existingSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}}}
        {{- end }}
{{- end }}
