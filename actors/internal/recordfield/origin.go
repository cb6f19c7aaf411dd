package recordfield

import "strings"

// Origin returns the name by which a user knows an event header. isField is false for what is
// certainly a record's own header, whatever its name.
func Origin(header string) (name string, isField bool) {
	if name, ok := HeaderName(header); ok {
		return name, false
	}
	if name, ok := strings.CutPrefix(header, ownPrefix); ok {
		return name, false
	}
	return strings.TrimPrefix(header, fieldPrefix), true
}

// IsAlias reports whether the value of an event header is the name of the one that holds a record's header.
func IsAlias(header string) bool {
	position, _, ok := splitHeader(header)
	return ok && strings.HasSuffix(position, aliasSuffix)
}
