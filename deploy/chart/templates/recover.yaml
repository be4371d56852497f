{{- with $pod := .Values.recover.pod }}
{{- $labels := include "redoubt.labels" (list $ "recover") }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "redoubt.name" $ }}-recover
  labels: { {{- $labels -}} }
spec:
  # A recovery may lose writes. So neither a rollback nor a tool that applies old values may start it.
  suspend: true
  backoffLimit: 0
  template:
    metadata:
      labels: { {{- $labels -}} }
    spec:
      {{- include "redoubt.pod" $ | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: recover
          {{- include "redoubt.container" $ | nindent 10 }}
          args: [recover, --data-dir=/data/node, --id={{ $pod }}, --yes]
          resources: {{ toJson $.Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: data-{{ $pod }}}}
{{- end }}
