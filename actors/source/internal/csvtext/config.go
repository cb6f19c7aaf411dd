package csvtext

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// The values of the property hasHeader.
const (
	headerAuto   = "auto"
	headerAlways = "true"
	headerNever  = "false"
)

// Config is what the settings of a parse interceptor say about its CSV. It belongs to one goroutine.
type Config struct {
	// Columns name the values of a record that has no header line. They may be nil.
	Columns []string
	// Delimiter is that of a record whose file tells no other.
	Delimiter string

	stated    bool     // the settings have the delimiter
	header    []string // the files' own names for Columns, or nil
	hasHeader string
	warnings  int // see warningsMax
}

// NewConfig reads the settings of a parse interceptor, and records failures in them.
func NewConfig(s topologies.Settings) *Config {
	c := &Config{
		Delimiter: ",",
		stated:    s.Has("delimiter"),
		hasHeader: strings.ToLower(strings.TrimSpace(s.String("hasHeader"))),
	}
	if c.stated {
		c.Delimiter = s.String("delimiter")
	}
	if named, ok := map[string]string{"tab": "\t", `\t`: "\t", "space": " "}[strings.ToLower(c.Delimiter)]; ok {
		c.Delimiter = named
	}
	if utf8.RuneCountInString(c.Delimiter) != 1 || strings.ContainsAny(c.Delimiter, "\"\r\n\x00\ufffd") {
		s.Fail("delimiter", "write one character other than a quote, or tab, or space")
		c.Delimiter = ","
	}
	c.Columns = c.readNames(s, "columns")
	c.header = c.readNames(s, "header")
	switch {
	case !slices.Contains([]string{headerAuto, headerAlways, headerNever}, c.hasHeader):
		s.Fail("hasHeader", "write auto, true or false")
	case c.Columns == nil && c.header != nil:
		s.Fail("columns", "is missing: give the new names for those in header")
	case c.Columns == nil && c.hasHeader == headerNever:
		s.Fail("columns", "is missing: files without a header line need the names of their columns")
	}
	seen := map[string]bool{}
	for _, name := range c.Columns {
		if seen[name] && name != "" {
			s.Fail("columns", "two columns have the same name; rename one, and give the file's own line as header")
		}
		seen[name] = true
	}
	return c
}

// readNames reads a header line, or a list separated by commas or spaces. A pasted line also tells the delimiter.
func (c *Config) readNames(s topologies.Settings, property string) []string {
	line := trim([]byte(s.String(property)))
	if len(bytes.TrimSpace(line)) == 0 {
		return nil
	}
	candidates := append([]string{c.Delimiter}, delimiters...)
	err := errNoDelimiter
	for _, delimiter := range candidates {
		if !bytes.Contains(line, []byte(delimiter)) {
			continue
		}
		var names []string
		if names, err = splitNames(line, delimiter); err != nil {
			continue
		}
		if !c.stated && delimiter != "," {
			c.Delimiter = delimiter
		}
		return names
	}
	if !errors.Is(err, errNoDelimiter) {
		s.Fail(property, fmt.Sprintf("%v; write the names as a line of the file", err))
	}
	return strings.Fields(string(line))
}

var errNoDelimiter = errors.New("no delimiter")

func splitNames(line []byte, delimiter string) ([]string, error) {
	values, err := new(Splitter).Split(line, delimiter)
	names := make([]string, len(values))
	for i, value := range values {
		names[i] = strings.TrimSpace(string(value))
	}
	return names, err
}

// OfSource is the Config of the interceptor that reads a source's lines as CSV, or nil.
// Failures in its settings are left for the interceptor to report.
func OfSource(source topologies.Settings) *Config {
	if name := ParserOf(source); name != "" {
		kind, _ := source.Kind().Set().Lookup(kinds.Interceptor, "parse")
		return NewConfig(source.Afresh().Sub("interceptors."+name+".", kind))
	}
	return nil
}

// ParserOf is the name of that interceptor, or empty. None counts that follows one which makes a new body.
func ParserOf(source topologies.Settings) string {
	for _, name := range source.List("interceptors") {
		text := func(property string) string {
			value, _ := source.Value("interceptors." + name + "." + property)
			return strings.TrimSpace(value.Text)
		}
		kind, ok := source.Kind().Set().Lookup(kinds.Interceptor, text("type"))
		switch {
		case !ok:
		case kind.Name == "parse" && strings.EqualFold(text("format"), "csv"):
			return name
		case kind.Name == "parse", kind.Name == "expr" && text("body") != "":
			return ""
		}
	}
	return ""
}

// ReadsFiles reports whether a source's events are the lines of files, so that it can tell their header lines.
func ReadsFiles(source topologies.Settings) bool {
	switch source.Kind().Name {
	case "taildir":
		return !strings.EqualFold(source.String("format"), "container")
	case "spooldir":
		kind, ok := source.Kind().Set().Lookup(kinds.Deserializer, source.String("deserializer"))
		return ok && kind.Name == "line"
	}
	return false
}
