{{- if not .Values.auth.existingSecret }}
{{- /* An upgrade keeps what was generated before: with a new key, updated pods could not reach the others. */}}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "slipring.name" .)).data | default dict }}
{{- $password := .Values.auth.password | default (get $old "redis-password" | b64dec) | default (randAlphaNum 32) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "slipring.name" . }}
  labels: {{- include "slipring.labels" . | nindent 4 }}
data:
  cluster.key: {{ get $old "cluster.key" | default (randBytes 32 | sha256sum | b64enc) | quote }}
  native.key: {{ get $old "native.key" | default (randBytes 32 | sha256sum | b64enc) | quote }}
  redis-password: {{ $password | b64enc | quote }}
  memcached-password: {{ printf "slipring:%s" $password | b64enc | quote }}
  {{- $tokens := printf "admin admin %s\nmetrics metrics %s\n" (randAlphaNum 32) (randAlphaNum 32) }}
  tokens: {{ get $old "tokens" | default (b64enc $tokens) | quote }}
{{- end }}
