{{- /* For "helm test". It passes if there is a leader, and all members are ready and have no problem. */}}
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "redoubt.name" . }}-test
  labels: { {{- include "redoubt.labels" (list . "test") -}} }
  annotations: {helm.sh/hook: test, helm.sh/hook-delete-policy: before-hook-creation}
spec:
  {{- include "redoubt.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: status
      {{- include "redoubt.container" . | nindent 6 }}
      args: [status, "--addr={{ include "redoubt.host" . }}:6379"]
      env:
        {{- include "redoubt.access" . | nindent 8 }}
  {{- with .Values.tls.existingSecret }}
      volumeMounts:
        - {name: tls, mountPath: /tls, readOnly: true}
  volumes:
    - {name: tls, secret: {secretName: {{ quote . }}}}
  {{- end }}
