{{- /* Refuses values that would stop a cluster or put its data at risk. It creates no object. */}}
{{- $name := include "redoubt.name" . }}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,51}$" $name) }}
  {{- fail (printf "the name %s must begin with a letter, and have no dot and at most 52 characters" $name) }}
{{- end }}

{{- range $setting, $_ := .Values.settings }}
  {{- if regexMatch "^(id|cluster|join|announce|(peer-|http-|init-)?addr|peer-service|bind|port|(data-)?dir|config|requirepass.*|cluster-secret.*|tls(-http|-replication|-auth-clients|-.*-file)?)$" $setting }}
    {{- fail (printf "settings.%s: the chart sets this itself" $setting) }}
  {{- end }}
{{- end }}

{{- if and .Values.auth.password .Values.auth.existingSecret }}
  {{- fail "set auth.password or auth.existingSecret, not both" }}
{{- end }}

{{- if and (or (hasPrefix "/" .Values.backup.to) (hasPrefix "/" .Values.restore.from)) (not .Values.backup.existingClaim) }}
  {{- fail "a backup in a directory needs backup.existingClaim" }}
{{- end }}

{{- if and .Values.restore.from (eq (trimSuffix "/" .Values.restore.from) (trimSuffix "/" .Values.backup.to)) }}
  {{- fail "the restored cluster needs another backup.to than restore.from: a place has the backups of only one cluster" }}
{{- end }}

{{- if not (regexMatch "^[0-9]*$|T.*(Z|[+-][0-9:]+)$" (include "redoubt.text" .Values.restore.until)) }}
  {{- fail "restore.until needs a time zone, because the job does not know yours. Write 2026-03-01T14:05:09Z or 2026-03-01T15:05:09+01:00" }}
{{- end }}

{{- with .Values.recover.pod }}
  {{- if not (regexMatch (printf "^%s-[0-9]+$" $name) .) }}
    {{- fail (printf "recover.pod must be a pod of this release, such as %s-0" $name) }}
  {{- end }}
  {{- if $.Values.restore.from }}
    {{- fail "set recover.pod or restore.from, not both" }}
  {{- end }}
{{- end }}

{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $now := int .spec.replicas }}
  {{- $new := int $.Values.replicas }}
  {{- if and (lt $new $now) (ne $new (int $.Values.membersRemovedDownTo)) }}
    {{- fail (printf "%s has %d nodes, but replicas is %d. A stopped node still counts for the majority. Set replicas=%d, or first remove the last members with \"redoubt member remove\" and then set membersRemovedDownTo=%d" $name $now $new $now $new) }}
  {{- end }}
  {{- $ready := int (dig "status" "readyReplicas" 0 .) }}
  {{- if and $ready $.Values.recover.pod }}
    {{- fail (printf "%s has ready pods, so it has a majority. A recovery is not necessary, and could lose writes" $name) }}
  {{- end }}
  {{- /* Without a ready pod, there is no service that an upgrade could stop. */}}
  {{- if and $ready (lt $ready (min $now $new)) (not $.Values.allowUnreadyPods) }}
    {{- fail (printf "only %d of %d pods of %s are ready, and an upgrade may stop one more. Wait for them. If this upgrade repairs them, add --set allowUnreadyPods=true" $ready $now $name) }}
  {{- end }}
  {{- if $.Values.restore.from }}
    {{- fail (printf "%s has nodes. A restore makes a new cluster, so install it as a new release" $name) }}
  {{- end }}
{{- end }}

{{- if and .Values.membersRemovedDownTo (ne (int .Values.membersRemovedDownTo) (int .Values.replicas)) }}
  {{- fail "set membersRemovedDownTo to 0: it differs from replicas, so it would allow a later reduction without a check" }}
{{- end }}

{{- if .Values.restore.from }}
  {{- /* The job itself refuses a first volume that has data. */}}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- if regexMatch (printf "^data-%s-[1-9][0-9]*$" $name) .metadata.name }}
      {{- fail (printf "the volume %s is left from an earlier release. Its node would run the old cluster beside the restored one. Restore under another release name, or first delete all claims data-%s-N and lose their data" .metadata.name $name) }}
    {{- end }}
  {{- end }}
{{- else }}
  {{- /* After "helm uninstall" or "kubectl scale", only the volumes show how many members there are. */}}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
    {{- $isOwn := and (regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name) (not .metadata.deletionTimestamp) }}
    {{- $number := regexFind "[0-9]+$" .metadata.name | atoi }}
    {{- if and $isOwn (ge $number (int $.Values.replicas)) (not $.Values.membersRemovedDownTo) }}
      {{- fail (printf "the volume %s exists, but replicas is %d. Its member still counts for the majority. Set replicas as it was before. If you have removed that member, delete its claim" .metadata.name (int $.Values.replicas)) }}
    {{- end }}
  {{- end }}
  {{- with lookup "batch/v1" "Job" .Release.Namespace (printf "%s-restore" $name) }}
    {{- if not (dig "status" "succeeded" 0 .) }}
      {{- fail (printf "the job %s-restore has not succeeded, so the nodes would start without the data" $name) }}
    {{- end }}
  {{- end }}
{{- end }}
