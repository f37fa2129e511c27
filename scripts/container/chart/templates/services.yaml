# Clients connect here. Every ready node answers for every key.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "slipring.name" . }}
  labels: {{- include "slipring.labels" . | nindent 4 }}
spec:
  selector: {{- include "slipring.selector" . | nindent 4 }}
  ports:
    {{- range $name, $port := include "slipring.ports" . | fromYaml }}
    - {name: {{ $name }}, port: {{ $port }}, targetPort: {{ $name }}}
    {{- end }}
---
# Nodes find each other here. None becomes ready before it has found the others, so all addresses are published.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "slipring.name" . }}-nodes
  labels: {{- include "slipring.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "slipring.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: {{ dig "cluster" "port" 7946 .Values.config }}, protocol: UDP}
