{{/* Templates that serve both parts take a dict with "root", "component" and that component's "values". */}}

{{- define "sheaf.name" -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" .root.Release.Name) -}}
{{- fail "the release name becomes part of host names; use up to 40 letters, digits and dashes, starting with a letter" -}}
{{- end -}}
{{ .root.Release.Name }}-{{ .component }}
{{- end }}

{{- define "sheaf.selector" -}}
app.kubernetes.io/name: sheaf
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .component }}
{{- end }}

{{- define "sheaf.labels" -}}
{{ include "sheaf.selector" . }}
app.kubernetes.io/version: {{ .root.Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .root.Release.Service }}
{{- end }}

{{/* Service links are off because they would define variables that begin with SHEAF_. */}}
{{- define "sheaf.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .root.Values.podSecurityContext | nindent 2 }}
nodeSelector: {{- merge (dict "kubernetes.io/os" "linux") (.values.nodeSelector | default dict) | toYaml | nindent 2 }}
{{- with .values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "sheaf.container" -}}
{{- $image := .root.Values.image -}}
{{- $repository := required "image.repository is required: push the release's image to your registry, and name it here" $image.repository -}}
image: {{ printf "%s:%s" $repository ($image.tag | default .root.Chart.AppVersion) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
resources: {{- toYaml .values.resources | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The coordinators' URL for clients, with {n} in place of a coordinator's number. */}}
{{- define "sheaf.url" -}}
{{- if not .values.url -}}
{{- if ne .values.service.type "ClusterIP" -}}
{{- fail "coordinators.url is required with this type of Service: give the outside address, such as https://sheaf-{n}.example.org:7710" -}}
{{- end -}}
https://{{ include "sheaf.name" . }}-{n}.{{ .root.Release.Namespace }}.svc.{{ .values.clusterDomain }}:7710
{{- else if contains "{n}" .values.url -}}
{{ trimSuffix "/" .values.url }}
{{- else -}}
{{- fail "coordinators.url must contain {n}, because each coordinator needs its own address, such as https://sheaf-{n}.example.org:7710" -}}
{{- end -}}
{{- end }}
