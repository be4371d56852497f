{{/* The names of the volumes and of the members come from this name. So no value can change it. */}}
{{- define "redoubt.name" -}}
{{ .Release.Name }}{{ if not (contains "redoubt" .Release.Name) }}-redoubt{{ end }}
{{- end }}

{{- define "redoubt.secret" -}}
{{ .Values.auth.existingSecret | default (include "redoubt.name" .) }}
{{- end }}

{{/* The host of the service for clients. */}}
{{- define "redoubt.host" -}}
{{ include "redoubt.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The address of the job that lets the nodes start a new cluster. */}}
{{- define "redoubt.initAddr" -}}
{{ include "redoubt.name" . }}-init.{{ .Release.Namespace }}.svc:16379
{{- end }}

{{/* The address of a node is the name of its pod and this text. */}}
{{- define "redoubt.afterPod" -}}
.{{ include "redoubt.name" . }}-nodes.{{ .Release.Namespace }}.svc:6379
{{- end }}

{{/*
The id of the cluster comes from this list. It must not depend on replicas: a pod with another list
would belong to another cluster.
*/}}
{{- define "redoubt.founders" -}}
{{- range $i := until 3 }}
{{- $pod := printf "%s-%d" (include "redoubt.name" $) $i }}
{{- if $i }},{{ end }}{{ $pod }}={{ $pod }}{{ include "redoubt.afterPod" $ }}
{{- end }}
{{- end }}

{{/* Selectors use these labels, so they have no version. The argument is (list $ COMPONENT). */}}
{{- define "redoubt.labels" -}}
app.kubernetes.io/name: redoubt, app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}, app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* These labels and more, as JSON. The argument is (list $ COMPONENT MORE). */}}
{{- define "redoubt.labelsWith" -}}
{{ merge (printf "{%s}" (include "redoubt.labels" (initial .)) | printf "all: %s" | fromYaml).all (last .) | toJson }}
{{- end }}
