// Package columnname has the one rule by which the name of a field becomes that of a column.
package columnname

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Of returns a name that SQL needs no quotes for, unless it is a keyword: @timestamp becomes
// timestamp, and log.level becomes log_level.
func Of(field string) string {
	words := strings.FieldsFunc(field, func(r rune) bool { return r != '_' && !unicode.In(r, unicode.Letter, unicode.Digit, unicode.Mark) })
	name := strings.Join(words, "_")
	if first, _ := utf8.DecodeRuneInString(name); first != '_' && !unicode.IsLetter(first) {
		return "_" + name
	}
	return name
}

// Free returns name or, if that is taken, NAME_2, NAME_3 and so on.
func Free(name string, taken func(string) bool) string {
	free := name
	for n := 2; taken(free); n++ {
		free = name + "_" + strconv.Itoa(n)
	}
	return free
}
