{{- /*
Pods with empty volumes cannot tell a new cluster from one that has lost all data. So they start a new one only while
this job runs. It is no hook: with "helm install --wait", a hook would wait for the pods, and they for the hook.
*/}}
{{- $name := include "redoubt.name" . }}
{{- $labels := include "redoubt.labels" (list . "init") }}
{{- $isNew := .Values.newCluster }}
{{- if kindIs "string" $isNew }}
  {{- /* An upgrade may correct the values of an installation whose cluster has never run. */}}
  {{- $isNew = .Release.IsInstall }}
  {{- range (lookup "batch/v1" "Job" .Release.Namespace "").items }}
    {{- if and (regexMatch (printf "^%s-init-[0-9a-f]{5}$" $name) .metadata.name) (not (dig "status" "succeeded" 0 .)) }}
      {{- $isNew = true }}
    {{- end }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-init
  labels: { {{- $labels -}} }
spec:
  selector: { {{- $labels -}} }
  ports:
    - {name: init, port: 16379}
{{- if and $isNew (not .Values.restore.from) (not .Values.recover.pod) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  # A job cannot be changed, so other values make another one.
  name: {{ $name }}-init-{{ list .Release.Revision .Chart.Version .Values | toJson | sha256sum | trunc 5 }}
  labels: { {{- $labels -}} }
spec:
  backoffLimit: 1000
  template:
    metadata:
      labels: {{ include "redoubt.labelsWith" (list . "init" .Values.podLabels) }}
    spec:
      {{- include "redoubt.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: init
          {{- include "redoubt.container" . | nindent 10 }}
          args: [init]
          env:
            - {name: REDOUBT_ID, value: {{ $name }}-0}
            - {name: REDOUBT_CLUSTER, value: {{ include "redoubt.founders" . | quote }}}
            - {name: REDOUBT_INIT_ADDR, value: {{ include "redoubt.initAddr" . | quote }}}
            - name: REDOUBT_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . | quote }}, key: cluster-secret}}
            {{- include "redoubt.tls" . | nindent 12 }}
          resources: {requests: {cpu: 10m, memory: 64Mi}, limits: {memory: 128Mi}}
      {{- with .Values.tls.existingSecret }}
          volumeMounts:
            - {name: tls, mountPath: /tls, readOnly: true}
      volumes:
        - {name: tls, secret: {secretName: {{ quote . }}}}
      {{- end }}
{{- end }}
