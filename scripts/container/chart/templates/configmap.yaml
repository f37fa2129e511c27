apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "slipring.name" . }}
  labels: {{- include "slipring.labels" . | nindent 4 }}
data:
  slipring.yaml: | {{- include "slipring.config" . | nindent 4 }}
