{{- /* Renders a `configuration` map as YAML, with the chart's defaults. */}}
{{- define "relight.renderMap" -}}
{{- $map := deepCopy . -}}
{{- include "relight.dropNulls" $map -}}
{{- $plain := include "relight.plainKeys" $map | fromYaml -}}
{{- $defaults := include "relight.defaultConfiguration" . | fromYaml -}}
{{- if not (or $plain.server $plain.context $plain.systemcontext) }}{{ $_ := set $map "server" $defaults.server }}{{ end -}}
{{- if not $plain.repository }}{{ $_ := set $map "repository" $defaults.repository }}{{ end -}}
{{- $targets := list -}}
{{- range $key, $value := $map -}}
  {{- if and (eq (lower $key) "targets") (or (kindIs "map" $value) (kindIs "slice" $value)) -}}
    {{- $targets = concat $targets (include "relight.orderedTargets" $value | fromYamlArray) -}}
    {{- $_ := unset $map $key -}}
  {{- end -}}
{{- end -}}
{{- toYaml $map -}}
{{- if $targets }}
targets:
  {{- range $targets }}{{ toYaml . | nindent 2 }}{{ end -}}
{{- end -}}
{{- end }}

{{- /* Removes null values in place, so that an overlay can delete a key. Helm only does this for the chart's own defaults. */}}
{{- define "relight.dropNulls" -}}
{{- range $key, $value := . -}}
  {{- if kindIs "invalid" $value }}{{ $_ := unset $ $key }}{{ else if kindIs "map" $value }}{{ include "relight.dropNulls" $value }}{{ end -}}
{{- end -}}
{{- end }}

{{- /*
`targets` as a list of single-key maps. The agent applies the last match, and toYaml would sort the keys alphabetically.
A list keeps its order. A map is ordered from general to specific: fewer literal characters first, then more wildcards first.
*/}}
{{- define "relight.orderedTargets" -}}
{{- if kindIs "slice" . -}}
  {{- range . -}}
    {{- if not (and (kindIs "map" .) (eq (len .) 1)) -}}
      {{- fail "\n\nEach item of the `configuration.targets` list must contain exactly one pattern, for example `- ORDERS: { rpo: 1m }`." -}}
    {{- end -}}
  {{- end -}}
  {{- toYaml . -}}
{{- else -}}
  {{- $byRank := dict -}}
  {{- range $pattern, $settings := . -}}
    {{- $full := include "relight.fullPattern" $pattern -}}
    {{- $literals := len (replace "*" "" $full) -}}
    {{- $_ := set $byRank (printf "%04d %04d %s" $literals (sub 9999 (len $full)) $pattern) (dict $pattern $settings) -}}
  {{- end -}}
  {{- $ordered := list -}}
  {{- range $byRank }}{{ $ordered = append $ordered . }}{{ end -}}
  {{- toYaml $ordered -}}
{{- end -}}
{{- end }}

{{- /* A pattern without an account matches all accounts. */}}
{{- define "relight.fullPattern" -}}
{{- ternary . (printf "*/%s" .) (contains "/" .) -}}
{{- end }}

{{- /* Fails if two patterns of a `targets` map can match the same stream and neither is more specific. */}}
{{- define "relight.checkTargets" -}}
{{- $patterns := list -}}
{{- range $pattern, $settings := . }}{{ if not (kindIs "invalid" $settings) }}{{ $patterns = append $patterns $pattern }}{{ end }}{{ end -}}
{{- range $first := $patterns -}}
  {{- range $second := ternary $patterns list (contains "*" $first) -}}
    {{- $a := include "relight.fullPattern" $first -}}
    {{- $b := include "relight.fullPattern" $second -}}
    {{- $isNested := or (include "relight.coversPattern" (list $a $b)) (include "relight.coversPattern" (list $b $a)) -}}
    {{- $mayOverlap := and (include "relight.mayOverlap" (list (dir $a) (dir $b))) (include "relight.mayOverlap" (list (base $a) (base $b))) -}}
    {{- if and $mayOverlap (not $isNested) -}}
      {{- fail (printf "\n\nThe patterns %q and %q in `configuration.targets` can match the same stream, and Helm does not preserve the order of map keys. Write `targets` as a list, where the last match wins:\n\ntargets:\n  - %q: { ... }\n  - %q: { ... }" $first $second $first $second) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- /* Takes two patterns. Non-empty if the first matches everything that the second matches. */}}
{{- define "relight.coversPattern" -}}
{{- if regexMatch (printf "^%s$" (first . | regexQuoteMeta | replace "\\*" ".*")) (last .) }}true{{ end -}}
{{- end }}

{{- /* Takes two patterns. Non-empty if some name matches both. */}}
{{- define "relight.mayOverlap" -}}
{{- $a := splitList "*" (first .) -}}
{{- $b := splitList "*" (last .) -}}
{{- if or (eq (len $a) 1) (eq (len $b) 1) -}}
  {{- or (include "relight.coversPattern" .) (include "relight.coversPattern" (reverse .)) -}}
{{- else -}}
  {{- $prefixesAgree := or (hasPrefix (first $a) (first $b)) (hasPrefix (first $b) (first $a)) -}}
  {{- $suffixesAgree := or (hasSuffix (last $a) (last $b)) (hasSuffix (last $b) (last $a)) -}}
  {{- if and $prefixesAgree $suffixesAgree }}true{{ end -}}
{{- end -}}
{{- end }}
