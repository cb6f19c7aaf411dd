#!/bin/sh
# Prints the licences and notices of Go and of each module that is linked into sluice,
# on any platform of a release. It fails if a module has none.
set -eu
cd "$(dirname "$0")/.."
export LC_ALL=C CGO_ENABLED=0

# legal DIR: the licences and notices in that folder.
legal() {
  find "$1" -maxdepth 1 -type f ! -name '*.go' \
    \( -iname 'licen[cs]e*' -o -iname 'unlicense*' -o -iname 'copying*' -o -iname 'notice*' -o -iname 'patents*' \) | sort
}

# Each line is MODULE@VERSION|ROOT|DIR. A package may have a licence of its own.
format='{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}|{{.Dir}}|{{.Dir}}
{{.Path}}@{{.Version}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}'
goroot=$(go env GOROOT)
[ -f "$goroot/LICENSE" ] || goroot=$(dirname "$goroot") # Homebrew's layout
folders="Go|$goroot|$goroot"
for platform in linux/amd64 linux/arm64 darwin/amd64 darwin/arm64; do
  folders="$folders
$(GOOS=${platform%/*} GOARCH=${platform#*/} go list -deps -f "$format" ./cmd/sluice)"
done

echo "sluice contains the following software. The source of each module is at https://pkg.go.dev/MODULE@VERSION."
echo "$folders" | sort -u | while IFS='|' read -r module root dir; do
  if [ "$dir" = "$root" ] && [ -z "$(legal "$dir")" ]; then
    echo "$module has no licence file in $dir" >&2
    exit 1
  fi
  legal "$dir" | while read -r file; do
    printf '\n======== %s: %s\n\n' "$module" "${file#"$root"/}"
    cat "$file"
  done
done
