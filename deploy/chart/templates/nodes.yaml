{{- if not .Values.restore.from }}
{{- $labels := include "redoubt.labels" (list . "node") }}
{{- $scheme := include "redoubt.scheme" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "redoubt.name" . }}
  labels: { {{- $labels -}} }
spec:
  serviceName: {{ include "redoubt.name" . }}-nodes
  replicas: {{ if .Values.recover.pod }}0{{ else }}{{ .Values.replicas }}{{ end }}
  # All pods start together, because the first election needs all members. Updates still go one by one.
  podManagementPolicy: Parallel
  # Without a partition, Kubernetes may give a deleted pod its old values again.
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  selector:
    matchLabels: { {{- $labels -}} }
  template:
    metadata:
      labels: {{ include "redoubt.labelsWith" (list . "node" .Values.podLabels) }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "redoubt.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 40
      affinity:
        podAntiAffinity:
          {{- $term := printf "{topologyKey: %q, labelSelector: {matchLabels: {%s}}}" .Values.antiAffinity.topologyKey $labels }}
          {{- if eq .Values.antiAffinity.mode "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - {{ $term }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ $term }}}
          {{- end }}
      containers:
        - name: redoubt
          {{- include "redoubt.container" . | nindent 10 }}
          args: [serve]
          env:
            - name: REDOUBT_ID
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Not the root of the volume: that has lost+found, and a restore needs an empty directory.
            - {name: REDOUBT_DATA_DIR, value: /data/node}
            - {name: REDOUBT_ADDR, value: ":6379"}
            - {name: REDOUBT_HTTP_ADDR, value: ":7379"}
            - {name: REDOUBT_ANNOUNCE, value: "$(REDOUBT_ID){{ include "redoubt.afterPod" . }}"}
            - {name: REDOUBT_CLUSTER, value: {{ include "redoubt.founders" . | quote }}}
            - {name: REDOUBT_JOIN, value: "{{ include "redoubt.host" . }}:6379"}
            - {name: REDOUBT_INIT_ADDR, value: {{ include "redoubt.initAddr" . | quote }}}
            - {name: REDOUBT_PEER_SERVICE, value: "{{ include "redoubt.name" . }}-peers.{{ .Release.Namespace }}.svc:16379"}
            - name: REDOUBT_CLUSTER_SECRET
              valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . | quote }}, key: cluster-secret}}
            - name: REDOUBT_CLUSTER_SECRET_SECOND
              valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . | quote }}, key: cluster-secret-second, optional: true}}
            # For "redoubt cli".
            - name: REDISCLI_AUTH
              valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . | quote }}, key: password}}
            {{- include "redoubt.access" . | nindent 12 }}
            {{- if .Values.tls.existingSecret }}
            - {name: REDOUBT_TLS_AUTH_CLIENTS, value: {{ include "redoubt.text" .Values.tls.clientCertificates | quote }}}
            {{- end }}
            {{- range $setting, $value := mergeOverwrite (dict "lost-data" "replace" "protected-mode" "yes") .Values.settings }}
            - {name: REDOUBT_{{ upper $setting | replace "-" "_" }}, value: {{ include "redoubt.text" $value | quote }}}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: http, containerPort: 7379}
            - {name: peer, containerPort: 16379}
          # A node that loads its data or waits for the others is not ready, but must not be restarted.
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 3
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          # Older versions of Kubernetes ignore minReadySeconds with Parallel. So the node itself waits as long before it
          # stops, and the member that was updated before it has time to settle. Meanwhile new clients go to the others.
          lifecycle:
            preStop: {exec: {command: [sleep, "10"]}}
          terminationMessagePolicy: FallbackToLogsOnError
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if .Values.tls.existingSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- range .Values.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        {{- with .Values.tls.existingSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}}}
        {{- end }}
        {{- range .Values.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        {{- include "redoubt.claim" . | nindent 8 }}
{{- end }}
