apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "slipring.name" . }}
  labels: {{- include "slipring.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "slipring.selector" . | nindent 6 }}
