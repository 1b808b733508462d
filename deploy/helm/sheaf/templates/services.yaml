{{- if .Values.coordinators.enabled }}
{{- $service := .Values.coordinators.service }}
{{- $part := dict "root" . "component" "coordinator" "values" .Values.coordinators }}
{{- $name := include "sheaf.name" $part }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "sheaf.labels" $part | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # coordinators must find each other to become ready
  selector: {{- include "sheaf.selector" $part | nindent 4 }}
  ports:
    - {name: https, port: 7710}
    - {name: raft, port: 8710}
{{- range $n := list "0" "1" "2" }}
{{- $port := include "sheaf.url" $part | replace "{n}" $n | regexFind ":[0-9]+$" | trimPrefix ":" | default "443" }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ $n }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "sheaf.labels" $part | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{ toJson . | replace "{n}" $n }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- if eq $service.type "LoadBalancer" }}
  externalTrafficPolicy: Local # keeps clients' addresses, which limits and result checks depend on
  {{- end }}
  publishNotReadyAddresses: true # clients fail over by themselves, and operators must reach an unhealthy node
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ $n }}
  ports:
    - name: https
      port: {{ $port }}
      targetPort: https
      {{- if eq $service.type "NodePort" }}
      {{- if not (regexMatch ":[0-9]*[{]n[}][0-9]*$" (include "sheaf.url" $part)) }}
      {{- fail "with NodePort, coordinators.url needs {n} in its port, such as https://nodes.example.org:3071{n}" }}
      {{- end }}
      nodePort: {{ $port }}
      {{- end }}
{{- end }}
{{- end }}
