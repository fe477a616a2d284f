{{- /*
Refuses an upgrade while a pod is down. With `podManagementPolicy: Parallel`, a rolling update ignores lower-numbered
pods and the disruption budget, so it would stop a second one. Pods that the upgrade adds or removes do not count.
*/}}
{{- if and .Release.IsUpgrade (ne (int .Values.repairRevision) .Release.Revision) }}
{{- $replicas := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 }}
{{- range until (min $replicas .Values.replicas | int) }}
{{- $name := printf "%s-%d" $.Release.Name . }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $name }}
{{- $isReady := false }}
{{- range dig "status" "conditions" list $pod }}
{{- $isReady = or $isReady (and (eq .type "Ready") (eq .status "True")) }}
{{- end }}
{{- if or (not $isReady) (dig "metadata" "deletionTimestamp" "" $pod) }}
{{- fail (printf "pod %s is not ready, and an upgrade could stop a second pod: wait until it is ready, or add `--set repairRevision=%d` if this upgrade repairs it" $name $.Release.Revision) }}
{{- end }}
{{- end }}
{{- /* A removed node serves nothing, so a new pod must not start from its volume. The first three never leave. */}}
{{- range untilStep (max 3 (include "baton.previousReplicas" .) | int) (int .Values.replicas) 1 }}
{{- $claim := printf "data-%s-%d" $.Release.Name . }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace $claim }}
{{- fail (printf "the claim %s is left from an earlier pod: delete it if its node was removed, or add `--set repairRevision=%d` if that node is still a member" $claim $.Release.Revision) }}
{{- end }}
{{- end }}
{{- end }}
