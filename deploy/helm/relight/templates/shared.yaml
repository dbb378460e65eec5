{{- include "relight.shared" (dict "root" . "name" (include "relight.name" .)) }}
