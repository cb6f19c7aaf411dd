package hbase

import (
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies"
)

// regexSerializer is Flume's RegexHbaseEventSerializer: a column for each group of a
// pattern that matches the whole body. As in Flume, groups are stored as UTF-8, while
// column names, headers and generated keys are in the body's character set.
type regexSerializer struct {
	pattern        interceptor.Matcher
	charset        *charsets.Charset
	columns        [][]byte // of each group
	keyColumn      int      // the group that is the row key, from 0; negative: none
	depositHeaders bool

	groups        []int // scratch, as are the others
	text, encoded []byte
}

var errNoMatch = errors.New("the body does not match serializer.regex")

func newRegexSerializer(s topologies.Settings) *regexSerializer {
	z := &regexSerializer{keyColumn: s.Int("rowKeyIndex"), depositHeaders: s.Bool("depositHeaders")}
	var err error
	if z.charset, err = charsets.Lookup(s.String("charset")); err != nil {
		s.Fail("charset", err.Error())
		return nil
	}
	if z.pattern, err = compileWhole(s.String("regex"), s.Bool("regexIgnoreCase")); err != nil {
		s.Fail("regex", err.Error())
		return nil
	}
	// Java's split: blanks stay, and empty names at the end do not count.
	names := strings.Split(strings.TrimRight(s.String("colNames"), ","), ",")
	for _, name := range names {
		z.columns = append(z.columns, z.charset.Encode(nil, []byte(name)))
	}
	switch {
	case len(names) != z.pattern.Groups():
		s.Fail("colNames", fmt.Sprintf("it must have one name for each group of regex (names: %d, groups: %d); Flume would drop every event", len(names), z.pattern.Groups()))
	case z.keyColumn >= len(names):
		s.Fail("rowKeyIndex", fmt.Sprintf("it counts from 0 and must be less than %d, the number of colNames", len(names)))
	case z.keyColumn >= 0 && !strings.EqualFold(names[z.keyColumn], "ROW_KEY"):
		s.Fail("rowKeyIndex", fmt.Sprintf("the column at this index of colNames must be called ROW_KEY, not %q", names[z.keyColumn]))
	case z.keyColumn >= 0 && len(names) == 1 && !z.depositHeaders:
		s.Fail("colNames", "a row needs a column besides ROW_KEY")
	}
	return z
}

// compileWhole compiles a pattern that must match a whole text, and whose dot matches
// line ends too.
func compileWhole(pattern string, ignoreCase bool) (interceptor.Matcher, error) {
	if _, err := interceptor.CompileJava(pattern); err != nil {
		return nil, err // in the user's own terms
	}
	flags := "(?s)"
	if ignoreCase {
		flags = "(?si)"
	}
	return interceptor.CompileJava(flags + `\A(?:` + pattern + `)\z`)
}

func (z *regexSerializer) counter() (row, column []byte) { return nil, nil }

func (z *regexSerializer) serialize(e *event, to *rows) (err error) {
	z.text = z.charset.Decode(z.text[:0], e.body())
	switch z.groups, err = z.pattern.Find(z.text, 0, z.groups); {
	case err != nil:
		return errors.New("serializer.regex took too long to match") // err quotes the body
	case len(z.groups) == 0:
		return errNoMatch
	}
	text := to.keep(z.text)
	if z.keyColumn >= 0 {
		key, _ := z.group(text, z.keyColumn)
		to.add(e, key)
	} else {
		z.text = appendUniqueTimestamp(z.text[:0], &e.identity)
		to.add(e, z.encode(z.text))
	}
	for i, column := range z.columns {
		if value, matched := z.group(text, i); matched && i != z.keyColumn {
			to.set(column, value)
		}
	}
	if z.depositHeaders {
		for name, value := range e.slab.Headers(e.index) {
			z.text = append(z.text[:0], name...)
			qualifier := to.keep(z.encode(z.text))
			to.set(qualifier, to.keep(z.encode(value)))
		}
	}
	return nil
}

// group returns group i of the last match, from 0, and whether it took part.
func (z *regexSerializer) group(text []byte, i int) ([]byte, bool) {
	start, end := z.groups[2*i+2], z.groups[2*i+3]
	if start < 0 {
		return nil, false
	}
	return text[start:end], true
}

// encode returns text in the character set, valid until the next call.
func (z *regexSerializer) encode(text []byte) []byte {
	z.encoded = z.charset.Encode(z.encoded[:0], text)
	return z.encoded
}
