{{- $name := include "slipring.name" . }}
{{- $sriov := .Values.sriov }}
{{- $tls := include "slipring.tls" . | fromYaml }}
{{- $racks := include "slipring.racks" . | fromYaml }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "slipring.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-nodes
  # A cluster is founded by a majority of its seeds, so the first pod cannot become ready alone. After a full stop
  # with persistence, any pod may have the only disk that counts for a slot. Updates still replace one pod at a time.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {{- include "slipring.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "slipring.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ print (include "slipring.config" .) .Values.auth.password | sha256sum | quote }}
        {{- if $sriov.enabled }}
        k8s.v1.cni.cncf.io/networks: {{ $sriov.network | quote }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      # A Service named slipring would otherwise set SLIPRING_PORT and other variables that the programs read.
      enableServiceLinks: false
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{- merge (dict) .Values.nodeSelector (dict "kubernetes.io/arch" "amd64") | toYaml | nindent 8 }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "slipring.selector" . | nindent 20 }}
        {{- end }}
      topologySpreadConstraints:
        {{- if .Values.topologySpreadConstraints }}
        {{- toYaml .Values.topologySpreadConstraints | nindent 8 }}
        {{- else }}
        # Only a preference, so that pods still start without zones, or while one is down.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "slipring.selector" . | nindent 14 }}
        {{- end }}
      securityContext:
        # Only root gets added capabilities and may open the files in /dev/vfio.
        runAsNonRoot: {{ not $sriov.enabled }}
        runAsUser: {{ ternary 0 10001 $sriov.enabled }}
        runAsGroup: 10001
        fsGroup: 10001
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: slipring
          image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
              {{- if $sriov.enabled }}
              add: {{ toJson $sriov.capabilities }}
              {{- end }}
          command:
            - sh
            - -euc
            - |
              {{- if .Values.http.enabled }}
              case $POD_IP in *:*) any='[::]' ;; *) any=0.0.0.0 ;; esac
              export SLIPRING_CONTROL__LISTEN="$any:7480"
              {{- end }}
              {{- if $sriov.enabled }}
              {{- $variable := $sriov.resource | upper | replace "." "_" | replace "/" "_" }}
              set -- {{ join " " $sriov.addresses }}
              shift "${SLIPRING_NODE_ID##*-}"
              export SLIPRING_IPV4="$1" SLIPRING_INTERFACES="$PCIDEVICE_{{ $variable }}"
              {{- end }}
              {{- if and $tls.secret (not $sriov.enabled) (not (dig "cluster" "client_host" "" .Values.config)) }}
              # No certificate can name a pod's address, so the slot map and Sentinel give the pods' names.
              export SLIPRING_CLUSTER__CLIENT_HOST="$SLIPRING_NODE_ID.{{ $name }}-nodes.{{ .Release.Namespace }}.svc"
              {{- end }}
              {{- if $racks.fromZoneLabel }}
              # Without its zone, the node would silently share a zone with the other copies of its keys.
              if [ -z "$SLIPRING_CLUSTER__RACK" ]; then
                echo "racks.fromZoneLabel: this pod has no label topology.kubernetes.io/zone. That needs Kubernetes" \
                  "1.35, and the label on the pod's machine. Otherwise name the zones in racks.list." >&2
                exit 2
              fi
              {{- else if $racks.list }}
              set -- {{ range $racks.list }}'{{ . }}' {{ end }}
              shift "${SLIPRING_NODE_ID##*-}"
              export SLIPRING_CLUSTER__RACK="$1"
              {{- end }}
              exec slipringd --bind "$POD_IP,127.0.0.1"
          env:
            - {name: SLIPRING_CONFIG, value: /etc/slipring/config/slipring.yaml}
            - {name: SLIPRING_NODE_ID, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: POD_REVISION
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['controller-revision-hash']"}}
            {{- if $racks.fromZoneLabel }}
            - name: SLIPRING_CLUSTER__RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
          ports:
            {{- range $name, $port := include "slipring.ports" . | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
          # An update continues when this pod is ready. So a pod of a new revision also waits, once, until every key of
          # the cluster is fully replicated. Afterwards only its own state counts: otherwise the loss of one node
          # would remove all the others from the Service.
          readinessProbe:
            exec:
              command:
                - sh
                - -euc
                - |
                  slipring-health readyz
                  grep -sqxF "$POD_REVISION" "$SLIPRING_STATE_DIR/revision" && exit
                  slipring status --wait --rolling --timeout 1s >/dev/null
                  echo "$POD_REVISION" >"$SLIPRING_STATE_DIR/revision"
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 2
          # A large node makes its tables before it answers.
          startupProbe:
            exec: {command: [slipring-health, healthz]}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 300
          livenessProbe:
            exec: {command: [slipring-health, healthz]}
            initialDelaySeconds: 30
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          {{- with .Values.preStopSeconds }}
          lifecycle:
            preStop:
              exec: {command: [sleep, {{ quote . }}]}
          {{- end }}
          resources: {{- include "slipring.resources" . | nindent 12 }}
          volumeMounts:
            - {name: state, mountPath: /var/lib/slipring}
            - {name: run, mountPath: /run/slipring}
            - {name: config, mountPath: /etc/slipring/config, readOnly: true}
            - {name: secrets, mountPath: /etc/slipring/secrets, readOnly: true}
            {{- if .Values.auth.usersSecret }}
            - {name: users, mountPath: /etc/slipring/users, readOnly: true}
            {{- end }}
            {{- if .Values.http.tlsSecret }}
            - {name: tls, mountPath: /etc/slipring/tls, readOnly: true}
            {{- end }}
            {{- if $tls.secret }}
            - {name: client-tls, mountPath: /etc/slipring/client-tls, readOnly: true}
            {{- end }}
            {{- if $sriov.enabled }}
            - {name: hugepages, mountPath: /dev/hugepages}
            {{- end }}
      volumes:
        - {name: run, emptyDir: {}}
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: secrets, secret: {secretName: {{ include "slipring.secret" . | quote }}, defaultMode: 0440}}
        {{- with .Values.auth.usersSecret }}
        - {name: users, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- with .Values.http.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- with $tls.secret }}
        - {name: client-tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
        {{- if $sriov.enabled }}
        - {name: hugepages, emptyDir: {medium: HugePages}}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: state}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size }}}
