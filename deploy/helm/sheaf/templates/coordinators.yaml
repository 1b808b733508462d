{{- if .Values.coordinators.enabled }}
{{- $c := .Values.coordinators }}
{{- $part := dict "root" . "component" "coordinator" "values" $c }}
{{- $name := include "sheaf.name" $part }}
{{- $domain := printf "%s.%s.svc.%s" $name .Release.Namespace $c.clusterDomain }}
{{- $selector := dict "matchLabels" (include "sheaf.selector" $part | fromYaml) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "sheaf.labels" $part | nindent 4 }}
spec:
  maxUnavailable: 1
  selector: {{- toYaml $selector | nindent 4 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "sheaf.labels" $part | nindent 4 }}
spec:
  replicas: 3
  serviceName: {{ $name }}
  podManagementPolicy: Parallel # no pod is ready until a majority runs
  selector: {{- toYaml $selector | nindent 4 }}
  template:
    metadata:
      labels: {{- include "sheaf.labels" $part | nindent 8 }}
    spec:
      {{- include "sheaf.pod" $part | nindent 6 }}
      {{- with $c.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: 30
      affinity:
        podAntiAffinity:
          {{- if eq $c.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {{- toYaml $selector | nindent 16 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
            - weight: 100
              podAffinityTerm:
                topologyKey: {{ . }}
                labelSelector: {{- toYaml $selector | nindent 18 }}
            {{- end }}
      containers:
        - name: coordinator
          {{- include "sheaf.container" $part | nindent 10 }}
          # There is no --bootstrap: a pod with an empty volume can only join the others.
          args:
            - coordinator
            - --data=/data/node
            - --listen=:7710
            - --raft={{ $name }}-$(POD_INDEX).{{ $domain }}:8710
            - {{ include "sheaf.url" $part | replace "{n}" "$(POD_INDEX)" | print "--advertise=" | quote }}
            - --cluster-key=/etc/sheaf/cluster.key
            {{- range until 3 }}
            - --peers=https://{{ $name }}-{{ . }}.{{ $domain }}:7710
            {{- end }}
            {{- if $c.tlsSecret }}
            - --tls-cert=/etc/sheaf-tls/tls.crt
            - --tls-key=/etc/sheaf-tls/tls.key
            {{- end }}
            {{- if eq $c.service.type "NodePort" }}
            - --max-connections-per-address=0 # all clients appear to come from the nodes
            {{- end }}
            {{- range $c.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - name: POD_INDEX
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            {{- with $c.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: https, containerPort: 7710}
            - {name: raft, containerPort: 8710}
          # A new pod does not listen until it has a cluster. It may wait an hour before it is restarted.
          startupProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            periodSeconds: 3
            timeoutSeconds: 3
            failureThreshold: 1200
          livenessProbe:
            httpGet: {path: /healthz, port: https, scheme: HTTPS}
            timeoutSeconds: 5
            failureThreshold: 12
          readinessProbe:
            httpGet: {path: /readyz, port: https, scheme: HTTPS}
            periodSeconds: 5
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
            - {name: key, mountPath: /etc/sheaf, readOnly: true}
            {{- if $c.tlsSecret }}
            - {name: tls, mountPath: /etc/sheaf-tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        - name: key
          secret:
            secretName: {{ required "coordinators.keySecret is required: name a Secret with the entry cluster.key, from sheaf operator keygen" $c.keySecret | quote }}
            defaultMode: 288 # 0440
            items: [{key: cluster.key, path: cluster.key}]
        {{- with $c.tlsSecret }}
        - name: tls
          secret:
            secretName: {{ quote . }}
            defaultMode: 288
        {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $c.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $c.storage.size }}
{{- end }}
