{{- if .Values.volunteers.enabled }}
{{- $v := .Values.volunteers }}
{{- $part := dict "root" . "component" "volunteer" "values" $v }}
{{- $name := include "sheaf.name" $part }}
{{- $priority := $v.priorityClassName | default (printf "%s.%s" $name .Release.Namespace) }}
{{- if not $v.priorityClassName }}
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ $priority }}
  labels: {{- include "sheaf.labels" $part | nindent 4 }}
description: Sheaf's volunteers use spare capacity, and give way to ordinary pods.
value: -100 # by default, the Cluster Autoscaler adds no nodes for pods below -10
preemptionPolicy: Never
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "sheaf.labels" $part | nindent 4 }}
spec:
  replicas: {{ int $v.replicas }}
  strategy:
    # Some pods may always be pending, which would stall a gradual update.
    rollingUpdate: {maxSurge: 0, maxUnavailable: 100%}
  selector:
    matchLabels: {{- include "sheaf.selector" $part | nindent 6 }}
  template:
    metadata:
      labels: {{- include "sheaf.labels" $part | nindent 8 }}
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict: "true"
    spec:
      {{- include "sheaf.pod" $part | nindent 6 }}
      priorityClassName: {{ quote $priority }}
      terminationGracePeriodSeconds: {{ int $v.terminationGracePeriodSeconds }}
      containers:
        - name: volunteer
          {{- include "sheaf.container" $part | nindent 10 }}
          args:
            - client
            - --batch
            - {{ required "volunteers.join is required: give the cluster's address, including any #sha256=..." $v.join | print "--join=" | quote }}
            - {{ join "," $v.allow | required "volunteers.allow is required: list the projects that may run, or [all]" | print "--allow=" | quote }}
            - --account=/etc/sheaf/account.key
            - --idle-exit=0
            - --shared-cache=off
            - --set=disk_mib={{ mul $v.diskGiB 1024 }}
            {{- with $v.name }}
            - {{ print "--name=" . | quote }}
            {{- end }}
            {{- range $v.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: HOME, value: /tmp}
            - name: SHEAF_NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            {{- with $v.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
            - {name: account, mountPath: /etc/sheaf, readOnly: true}
      volumes:
        - name: tmp
          emptyDir:
            sizeLimit: {{ add $v.diskGiB 2 }}Gi # also holds compiled code and the journal
        - name: account
          secret:
            secretName: {{ required "volunteers.accountSecret is required: name a Secret with the entry account.key, from sheaf operator keygen" $v.accountSecret | quote }}
            defaultMode: 288 # 0440
            items: [{key: account.key, path: account.key}]
{{- end }}
