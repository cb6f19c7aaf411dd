package lineparse

import (
	"bufio"
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
	"unsafe"

	"github.com/sluicehq/sluice/persistence/record"
)

var (
	errOtherOrder     = errors.New("this header line has the columns in another order than the property columns")
	errSeveralRecords = errors.New("the body has more than one record")

	errOtherLayout = errors.New("a file's header line has the columns in another order than the property columns, so its values would land in the wrong fields; " +
		"leave that file out of this source, and give it one of its own")
)

// table reads a record of RFC 4180.
//
// The columns come from the settings and never from a header line: an interceptor sees the lines
// of many files mixed, and after a restart not their first ones.
type table struct {
	layout *layout
	// headers are the lines to drop: the names of the columns, and the property header.
	headers [][]string
	line    bytes.Reader
	buffer  *bufio.Reader
	records *csv.Reader
}

func newCSV(c *config) format {
	t := &table{}
	t.buffer = bufio.NewReader(&t.line)
	t.records = csv.NewReader(t.buffer)
	t.records.FieldsPerRecord, t.records.ReuseRecord = -1, true
	delimiter := c.String("delimiter")
	if named, ok := map[string]string{"tab": "\t", `\t`: "\t", "space": " "}[strings.ToLower(delimiter)]; ok {
		delimiter = named
	}
	t.records.Comma, _ = utf8.DecodeRuneInString(delimiter)
	if utf8.RuneCountInString(delimiter) != 1 || strings.ContainsAny(delimiter, "\"\r\n\x00\ufffd") {
		c.Fail("delimiter", "write one character other than a quote, or tab, or space")
		return nil
	}

	names, err := t.names(c.String("columns"))
	var fields []*field
	for i, name := range names {
		if name == "" {
			name = fmt.Sprint("column_", i+1)
		}
		if err == nil && i < fieldsMax && slices.ContainsFunc(fields, func(f *field) bool { return f.name == name }) {
			err = fmt.Errorf("two columns are called %q; rename one, and give the file's own line as header", name)
		}
		f := &field{name: name, typ: typeAuto}
		if name == "message" || name == "msg" {
			f.typ, f.verbatim = typeString, true
		}
		fields = append(fields, f)
	}
	if err == nil {
		t.layout, err = newLayout(fields)
	}
	if err != nil {
		return c.refusePattern("columns", err)
	}
	t.headers = [][]string{names}
	if c.Has("header") {
		header, err := t.names(c.String("header"))
		if err != nil {
			return c.refusePattern("header", err)
		}
		t.headers = append(t.headers, header)
	}
	c.apply(t.layout)
	return t
}

// names reads a header line, or a list separated by commas or spaces.
func (t *table) names(text string) ([]string, error) {
	line := trimLine([]byte(text))
	if len(bytes.TrimSpace(line)) == 0 {
		return nil, errors.New("format csv needs the names of the columns; paste the file's header line")
	}
	defer func(delimiter rune) { t.records.Comma = delimiter }(t.records.Comma)
	if !bytes.ContainsRune(line, t.records.Comma) {
		if i := bytes.IndexAny(line, ";|\t"); i >= 0 {
			return nil, fmt.Errorf("the names are separated by %q; set that as delimiter", line[i])
		}
		t.records.Comma = ','
		if !bytes.Contains(line, []byte(",")) {
			return strings.Fields(string(line)), nil
		}
	}
	names, err := t.read(line)
	if err != nil {
		return nil, fmt.Errorf("%w; write the names as a line of the file", err)
	}
	names = slices.Clone(names)
	for i := range names {
		names[i] = strings.TrimSpace(names[i])
	}
	return names, nil
}

// read returns values that are valid until the next call.
func (t *table) read(line []byte) ([]string, error) {
	values, err := t.readRecord(line, false)
	// Blanks are part of a value, except before a quote. Skipping them would also skip blank delimiters.
	if errors.Is(err, csv.ErrBareQuote) && !unicode.IsSpace(t.records.Comma) {
		values, err = t.readRecord(line, true)
	}
	if err == nil && t.buffer.Buffered()+t.line.Len() > 0 {
		return nil, errSeveralRecords
	}
	if errors.Is(err, io.EOF) {
		return nil, errEmpty
	}
	if bad, ok := errors.AsType[*csv.ParseError](err); ok {
		return nil, fmt.Errorf("value %d: %w", len(values)+1, bad.Err)
	}
	return values, err
}

func (t *table) readRecord(line []byte, skipBlanks bool) ([]string, error) {
	t.line.Reset(line)
	t.buffer.Reset(&t.line)
	t.records.TrimLeadingSpace = skipBlanks
	return t.records.Read()
}

func (t *table) parse(w *writer, line []byte) error {
	values, err := t.read(line)
	if err != nil {
		return err
	}
	fields := t.layout.fields
	values = t.unpadded(values)
	err = t.asHeader(values)
	if err != nil {
		return err
	}
	if len(values) != len(fields) {
		return fmt.Errorf("expected %d values separated by %q, found %d", len(fields), t.records.Comma, len(values))
	}
	empty := true
	for i, f := range fields {
		f.text = nil
		if values[i] != "" {
			f.text, empty = unsafe.Slice(unsafe.StringData(values[i]), len(values[i])), false
		}
	}
	if empty {
		return errEmpty
	}
	t.layout.write(w)
	return nil
}

// unpadded removes the empty values with which spreadsheets pad rows.
func (t *table) unpadded(values []string) []string {
	for len(values) > len(t.layout.fields) && values[len(values)-1] == "" {
		values = values[:len(values)-1]
	}
	return values
}

// asHeader returns errHeaderLine or errOtherOrder for values that name the columns, and else nil.
func (t *table) asHeader(values []string) (err error) {
	for _, header := range t.headers {
		if slices.EqualFunc(values, header, sameName) {
			return errHeaderLine
		}
		if len(values) == len(header) && hasAll(values, header) {
			err = errOtherOrder
		}
	}
	return err
}

// checkOrder fails for a batch with a header line in another order. Only stopping there keeps the
// lines after it from being misread: they do not tell their file, and a restart would forget the header.
func (t *table) checkOrder(batch *record.Slab) error {
	for i := range batch.Len() {
		line := trimLine(batch.Body(i))
		if !t.mayBeHeader(line) {
			continue
		}
		values, err := t.read(line)
		if err == nil && errors.Is(t.asHeader(t.unpadded(values)), errOtherOrder) {
			return errOtherLayout
		}
	}
	return nil
}

// mayBeHeader compares first letters, which spares most lines a second reading.
func (t *table) mayBeHeader(line []byte) bool {
	const ignored = " \t_\""
	first, _ := utf8.DecodeRune(bytes.TrimLeft(line, ignored))
	first = unicode.ToLower(first)
	for _, header := range t.headers {
		for _, name := range header {
			initial, size := utf8.DecodeRuneInString(strings.TrimLeft(name, ignored))
			if size == 0 || unicode.ToLower(initial) == first {
				return true
			}
		}
	}
	return false
}

// sameName takes "First Name" for first_name.
func sameName(value, name string) bool {
	for {
		value, name = strings.TrimLeft(value, " _"), strings.TrimLeft(name, " _")
		if value == "" || name == "" {
			return value == name
		}
		a, n := utf8.DecodeRuneInString(value)
		b, m := utf8.DecodeRuneInString(name)
		if unicode.ToLower(a) != unicode.ToLower(b) {
			return false
		}
		value, name = value[n:], name[m:]
	}
}

func hasAll(values, names []string) bool {
	for _, name := range names {
		if !slices.ContainsFunc(values, func(value string) bool { return sameName(value, name) }) {
			return false
		}
	}
	return true
}
