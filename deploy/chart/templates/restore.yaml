{{- if .Values.restore.from }}
{{- $name := include "redoubt.name" . }}
{{- $labels := include "redoubt.labels" (list . "restore") }}
{{- $backup := .Values.backup }}
# The StatefulSet later finds this claim by its name.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-0
  labels: { {{- include "redoubt.labels" (list . "node") -}} }
  annotations: {helm.sh/resource-policy: keep}
spec:
  {{- include "redoubt.claim" . | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore
  labels: { {{- $labels -}} }
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: { {{- $labels -}} }
    spec:
      {{- include "redoubt.pod" . | nindent 6 }}
      serviceAccountName: {{ quote $backup.serviceAccountName }}
      restartPolicy: Never
      containers:
        - name: restore
          {{- include "redoubt.container" . | nindent 10 }}
          args:
            - restore
            - {{ print "--from=" .Values.restore.from | quote }}
            {{- with .Values.restore.until }}
            - {{ print "--until=" (include "redoubt.text" .) | quote }}
            {{- end }}
            - --data-dir=/data/node
            - --id={{ $name }}-0
            - --announce={{ $name }}-0{{ include "redoubt.afterPod" . }}
          {{- with $backup.existingSecret }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if $backup.existingClaim }}
            - {name: backup, mountPath: /backup}
            {{- end }}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $name }}-0}}
        {{- with $backup.existingClaim }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
{{- end }}
