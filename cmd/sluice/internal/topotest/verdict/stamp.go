package verdict

import (
	"slices"
	"strings"
)

// Series tells the events of the load from those of the trial run before it.
type Series byte

// The series.
const (
	Trial Series = 'w'
	Load  Series = 'x'
)

// A stamp has only consonants. So it needs no escaping in any format, spells no word that
// a filter looks for, and is left alone by rules that mask numbers, addresses or names.
const (
	stampPrefix = "zq"
	stampDigits = "bcdfghjkmnprstvw"
	stampWidth  = 6
	// EventsMax is how many events of a series stamps can tell apart.
	EventsMax = 1 << (4 * stampWidth)
)

// Stamp is the {{id}} of event n of the series.
func (s Series) Stamp(n int) string {
	stamp := append([]byte(stampPrefix), byte(s))
	for shift := 4 * (stampWidth - 1); shift >= 0; shift -= 4 {
		stamp = append(stamp, stampDigits[n>>shift&15])
	}
	return string(stamp)
}

// find appends the numbers of the stamps in text, in either case, that are not yet in found.
func (s Series) find(found []int, text string) []int {
	prefix := stampPrefix + string(rune(s))
	for text = strings.ToLower(text); ; {
		_, rest, ok := strings.Cut(text, prefix)
		if !ok || len(rest) < stampWidth {
			return found
		}
		if n, ok := decode(rest[:stampWidth]); ok && !slices.Contains(found, n) {
			found = append(found, n)
		}
		text = rest
	}
}

func decode(digits string) (n int, ok bool) {
	for i := range len(digits) {
		digit := strings.IndexByte(stampDigits, digits[i])
		if digit < 0 {
			return 0, false
		}
		n = n<<4 | digit
	}
	return n, true
}

// In returns the events that one arrival holds: several if a source joined lines. Headers
// count only if the body has no stamp, as when an interceptor has moved it.
func (s Series) In(body string, headers map[string]string) []int {
	found := s.find(nil, body)
	if len(found) == 0 {
		for _, value := range headers {
			found = s.find(found, value)
		}
	}
	return found
}
