package source

import (
	"slices"

	"github.com/sluicehq/sluice/persistence/deadletter"
)

// passagesByName is for a letter of an earlier release, which knows its interceptors only by name.
func passagesByName(chain []deadletter.Step, l *deadletter.Letter) []passage {
	names := namesOf(chain)
	behind := l.Passed
	if behind == nil {
		behind = names[:max(0, slices.Index(names, l.Interceptor))]
	}
	rejecter, sameNames := findRejecter(chain, l, behind)
	all := make([]passage, len(chain))
	for i, name := range names {
		named := slices.Contains(behind, name)
		switch {
		case named && sameNames:
			all[i] = passed
		case i >= rejecter:
		case named, rejecter == len(behind) && !slices.Contains(names, behind[i]):
			all[i] = passedOther
		}
	}
	return all
}

// kindsByCode are the kinds of interceptors that gave a code to letters without a Chain.
var kindsByCode = map[string][]string{
	"parse_failed":      {"parse"},
	"expression_failed": {"expr"},
	"missing_field":     {"json"},
	"invalid_time":      {"json"},
	"invalid_json":      {"json", "redact"},
	"too_many_matches":  {"redact"},
}

// findRejecter returns the place in chain of the interceptor that rejected l, or len(chain), and
// whether the names in behind still seem to mean the same interceptors.
func findRejecter(chain []deadletter.Step, l *deadletter.Letter, behind []string) (at int, sameNames bool) {
	names := namesOf(chain)
	kinds, known := kindsByCode[l.Code]
	at = slices.Index(names, l.Interceptor)
	if at >= 0 && (!known || slices.Contains(kinds, chain[at].Kind)) {
		return at, true
	}
	at = len(chain)
	for i, step := range chain {
		if slices.Contains(kinds, step.Kind) && at != len(behind) {
			at = i
		}
	}
	inPlace := slices.Equal(names[:min(len(behind), len(names))], behind)
	return at, inPlace && (at == len(behind) || at == len(chain))
}
