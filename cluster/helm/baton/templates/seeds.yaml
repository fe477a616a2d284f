{{- /*
The seeds are all pods, so that a new cluster starts only if none of them has data. They are not in the pod template,
where a change of `replicas` would restart every pod. A pod reads them when it starts.
*/}}
{{- $seeds := list }}
{{- range until (int .Values.replicas) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:7401" $.Release.Name . (include "baton.nodesDomain" $)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-seeds
  labels: {{- include "baton.labels" . | nindent 4 }}
data:
  seeds: {{ join "," $seeds | quote }}
