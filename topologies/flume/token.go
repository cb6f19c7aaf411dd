package flume

import (
	"slices"
	"strings"
)

// isOTLPToken reports whether key is the token of an otlp source. Ignoring it when it is
// empty, as Flume does with any property, would let every client in.
func (r *reader) isOTLPToken(key string) bool {
	source, ok := strings.CutSuffix(key, ".token")
	return ok && strings.Contains(source, ".sources.") && slices.ContainsFunc(r.entries, func(e *entry) bool {
		return e.name.s == source+".type" && strings.EqualFold(e.text.s, "otlp")
	})
}
