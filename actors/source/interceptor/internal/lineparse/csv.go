package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/persistence/record"
)

// bindingsMax bounds the header lines whose layouts are kept.
const bindingsMax = 64

var errNoHeader = errors.New("the file does not begin with a line of names; set columns, or hasHeader = true if its first line is the header")

// table reads a record of RFC 4180 by the header line that its source has found, or else by the property columns.
type table struct {
	config   *config
	csv      *csvtext.Config
	decimals decimalMark
	splitter csvtext.Splitter
	// tracker follows the events that are of no known file.
	tracker  *csvtext.Tracker
	bindings map[string]*binding // by delimiter and header line

	// Of the current event:
	binding *binding
	ofFile  bool
	refusal error
}

// binding is the layout of the rows under one header line.
type binding struct {
	delimiter, header string
	names             *csvtext.Names
	layout            *layout
	numbers           []localNumbers // by column
	err               error          // no row can be read
}

func newCSV(c *config) format {
	t := &table{config: c, csv: csvtext.NewConfig(c.Settings), decimals: readDecimalMark(c), bindings: map[string]*binding{}}
	t.tracker = t.csv.NewTracker()
	if t.csv.Columns == nil {
		if !c.env.FromFiles {
			c.Fail("columns", "format csv needs the names of the columns, as only taildir and spooldir can tell a line's header; paste the header line")
		}
		return t
	}
	b := t.newBinding([]byte(t.csv.Delimiter), nil)
	if b.err != nil {
		return c.refusePattern("columns", b.err)
	}
	c.checkTime(b.layout)
	if !c.env.FromFiles { // a file's header may have further names
		c.checkNames(b.layout)
	}
	return t
}

func (t *table) newBinding(delimiter, header []byte) *binding {
	b := &binding{delimiter: string(delimiter), header: string(header)}
	if b.names, b.err = t.csv.NamesOf(header, b.delimiter); b.err != nil {
		return b
	}
	var fields []*field
	for _, name := range b.names.Fields {
		f := &field{name: name, typ: typeAuto}
		if name == "message" || name == "msg" {
			f.typ, f.verbatim = typeString, true
		}
		fields = append(fields, f)
	}
	other := csvtext.OtherDelimiter(header, b.delimiter)
	switch {
	case len(fields) == 0:
		b.err = errNoHeader
	case len(fields) == 1 && other != "" && !bytes.Contains(header, []byte(`"`)):
		b.err = fmt.Errorf("the header line is separated by %q, not %q; set that as delimiter", other, b.delimiter)
	default:
		b.layout, b.err = newLayout(fields)
	}
	if b.err == nil {
		t.config.assign(b.layout)
		b.numbers = make([]localNumbers, len(fields))
	}
	return b
}

// bind finds the binding of record i.
func (t *table) bind(batch *record.Slab, i int) {
	delimiter, ofFile := batch.Header(i, csvtext.DelimiterKey)
	var header []byte
	if t.ofFile = ofFile; ofFile {
		header, _ = batch.Header(i, csvtext.HeaderKey)
		t.refusal = csvtext.TakeRefusal(batch, i)
	} else {
		header, t.refusal = t.tracker.StepEvent(batch, i)
	}
	delimiter = t.csv.DelimiterOf(delimiter, header)
	if b := t.binding; b != nil && b.delimiter == string(delimiter) && b.header == string(header) {
		return
	}
	key := string(delimiter) + string(header)
	if t.bindings[key] == nil {
		if len(t.bindings) == bindingsMax {
			clear(t.bindings)
		}
		t.bindings[key] = t.newBinding(delimiter, header)
	}
	t.binding = t.bindings[key]
}

// unbind removes the source's event headers from the rows. A marked line keeps them, as it may yet
// become a dead letter.
func unbind(batch *record.Slab, anyMarked bool) {
	for _, key := range [...]string{csvtext.DelimiterKey, csvtext.HeaderKey} {
		if !anyMarked {
			batch.RemoveHeader(key)
			continue
		}
		for i := range batch.Len() {
			if _, marked := batch.Header(i, ErrorHeader); !marked {
				batch.DropHeader(i, key)
			}
		}
	}
}

func (t *table) parse(w *writer, line []byte) error {
	b := t.binding
	switch {
	case t.refusal != nil:
		return t.refusal
	case csvtext.IsFiller(line, b.delimiter):
		return errNoEvent
	case b.err != nil:
		return b.err
	}
	values, err := t.splitter.Split(line, b.delimiter)
	if err == nil && b.names.IsHeader(values) {
		return errNoEvent
	}
	fields := b.layout.fields
	for len(values) > len(fields) && len(values[len(values)-1]) == 0 { // spreadsheets pad rows
		values = values[:len(values)-1]
	}
	if err == nil && (len(values) < b.names.Needed || len(values) > len(fields)) {
		err = fmt.Errorf("expected %d values separated by %q, found %d", len(fields), b.delimiter, len(values))
	}
	if err != nil || !t.ofFile && b.delimiter == "," && !csvtext.HasBareComma(line) {
		if err = t.checkDelimiter(line, err); err != nil {
			return err
		}
	}
	for i, f := range fields {
		f.text = nil
		if i >= len(values) || len(values[i]) == 0 {
			continue
		}
		if f.text, err = b.numbers[i].convert(f, values[i], t.decimals, b.delimiter); err != nil {
			return err
		}
	}
	b.layout.write(w)
	return nil
}

// checkDelimiter replaces err if line has the right number of another delimiter. Without an err,
// its decimal commas have happened to give the right number of values.
func (t *table) checkDelimiter(line []byte, err error) error {
	b := t.binding
	other := csvtext.OtherDelimiter(line, b.delimiter)
	if other == "" || bytes.Count(line, []byte(other))+1 != len(b.layout.fields) || err == nil && t.config.Has("delimiter") {
		return err
	}
	return fmt.Errorf("the values seem to be separated by %q, not %q; set delimiter", other, b.delimiter)
}

// decimalMark is the value of the property of that name.
type decimalMark string

const (
	markAuto  decimalMark = "auto"
	markPoint decimalMark = "point"
	markComma decimalMark = "comma"
)

func readDecimalMark(c *config) decimalMark {
	mark := decimalMark(strings.ToLower(strings.TrimSpace(c.String("decimalMark"))))
	if mark != markAuto && mark != markPoint && mark != markComma {
		c.Fail("decimalMark", "write auto, point or comma")
	}
	return mark
}

// localNumbers reads the decimal commas of one CSV column.
type localNumbers struct {
	hasCommas bool // it had a value that only a decimal comma explains
	buf       []byte
}

// convert returns text with a decimal point and no thousands points, if it is a number with a decimal comma.
// Without a setting, that needs a declared float, or semicolons: spreadsheets write those because of the commas.
func (n *localNumbers) convert(f *field, text []byte, mark decimalMark, delimiter string) ([]byte, error) {
	isNumber := f.typ == typeAuto || f.typ == typeInt || f.typ == typeFloat
	if !isNumber || mark == markPoint || mark == markAuto && delimiter != ";" && f.typ != typeFloat {
		return text, nil
	}
	number := bytes.Trim(text, " ")
	whole, fraction, hasComma := bytes.Cut(number, []byte(","))
	digits := bytes.TrimPrefix(whole, []byte("-"))
	grouped := isGrouped(digits)
	if !grouped && (!hasComma || !isDigits(digits)) || hasComma && !isDigits(fraction) || f.typ == typeAuto && isIdentifier(f.name) {
		return text, nil
	}
	if mark == markAuto {
		switch {
		case !hasComma && n.hasCommas:
			return nil, fmt.Errorf("%s has decimal commas, and now a point that may separate thousands; set decimalMark", f.name)
		case !hasComma:
			return text, nil
		case len(fraction) != 3 || len(digits) > 3 || digits[0] == '0':
			n.hasCommas = true
		case n.hasCommas:
		case f.typ == typeAuto:
			return text, nil
		default:
			return nil, fmt.Errorf("the comma in %s may mark decimals or separate thousands; set decimalMark", f.name)
		}
	}
	n.buf = n.buf[:0]
	for _, c := range number {
		if c == ',' {
			n.buf = append(n.buf, '.')
		} else if c != '.' {
			n.buf = append(n.buf, c)
		}
	}
	if f.typ == typeAuto && !isPlainNumber(n.buf) { // text keeps its own spelling
		return text, nil
	}
	return n.buf, nil
}

func isDigits(text []byte) bool { return len(text) > 0 && leadingDigits(view(text)) == len(text) }

// isGrouped reports whether text is like 1.234.567.
func isGrouped(text []byte) bool {
	n := leadingDigits(view(text))
	if n == 0 || n > 3 || n == len(text) || text[0] == '0' {
		return false
	}
	for rest := text[n:]; len(rest) > 0; rest = rest[4:] {
		if rest[0] != '.' || leadingDigits(view(rest[1:])) != 3 {
			return false
		}
	}
	return true
}
