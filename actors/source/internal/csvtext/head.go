package csvtext

import (
	"bytes"
	"slices"
)

const (
	// headBytes is how much of a file is searched for its header line.
	headBytes = 256 << 10
	// titlesMax bounds the lines above a header line.
	titlesMax = 10
)

// head is what the first records of a file tell.
type head struct {
	delimiter string
	header    []byte // nil if the file has none
	titles    int    // the records before the header, not counting fillers

	// guessed says that the header has none of the configured names: only the next row tells it from data.
	guessed bool
	// unsure says that the first record is taken for a row, but could as well be a header with other names.
	unsure bool
	// final says that no further record can change the result.
	final bool

	// These compare the readings with different delimiters.
	known, values int
	regular       bool // the next record, if there is one, has as many values
}

// readHeadAfter is readHead for a file that had the header line inherited before it was truncated.
// That may be empty.
func (c *Config) readHeadAfter(inherited, text []byte) head {
	if len(inherited) == 0 || c.hasHeader == headerNever {
		return c.readHead(text)
	}
	// The former names tell a new header from the next row.
	former := Config{Delimiter: c.Delimiter, stated: c.stated, hasHeader: headerAlways}
	former.Delimiter = former.readHead(slices.Concat(inherited, []byte("\n"), text)).delimiter
	former.Columns, _ = splitNames(inherited, former.Delimiter) // it has been split before
	former.header = c.Columns
	former.hasHeader = headerAuto
	h := former.readHead(text)
	if h.header == nil {
		h.header = inherited
		h.delimiter = former.Delimiter
	}
	return h
}

// readHead takes the first lines of a file, in UTF-8.
func (c *Config) readHead(text []byte) head {
	first, _, _ := bytes.Cut(text, []byte("\n"))
	if delimiter, ok := statedDelimiter(first); ok {
		return c.readHeadWith(text, delimiter)
	}
	best := c.readHeadWith(text, c.Delimiter)
	if c.stated || len(c.Columns) == 1 {
		return best
	}
	for _, delimiter := range delimiters {
		if h := c.readHeadWith(text, delimiter); h.values > 1 && c.isBetter(h, best, first) {
			best = h
		}
	}
	return best
}

// isBetter compares two readings of a file that begins with the line first.
func (c *Config) isBetter(a, b head, first []byte) bool {
	rank := func(h head) []int {
		fits := h.values > 1 && (h.header != nil || c.Columns == nil || h.values == len(c.Columns))
		return []int{h.known, one(fits), one(h.regular), -h.titles, h.values, one(h.delimiter == "," && HasBareComma(first))}
	}
	order := slices.Compare(rank(a), rank(b))
	return order > 0 || order == 0 && b.delimiter == "," && !HasBareComma(first)
}

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

// HasBareComma reports whether line has a comma that is neither a decimal comma nor one of prose.
func HasBareComma(line []byte) bool {
	for i, c := range line {
		inner := 0 < i && i+1 < len(line)
		if c == ',' && (!inner || line[i+1] != ' ' && (!isDigit(line[i-1]) || !isDigit(line[i+1]))) {
			return true
		}
	}
	return false
}

// headRecord is one of the first records of a file.
type headRecord struct {
	text   []byte
	values int // 0 if it cannot be split
	title  bool
	likeness
}

func (c *Config) headRecords(text []byte, delimiter string) (records []headRecord) {
	names := newVocabulary(c.Columns, c.header)
	var s Splitter
	for len(text) > 0 && len(records) < titlesMax+2 {
		end := indexEnd(text, utf8Lines{}, delimiter, true)
		if end < 0 {
			end = len(text)
		}
		record := trim(text[:end])
		text = text[min(end+1, len(text)):]
		if IsFiller(record, delimiter) {
			continue
		}
		values, _ := s.Split(record, delimiter)
		r := headRecord{text: record, values: len(values), likeness: names.compare(values)}
		r.title = !r.whole && (r.filled == 1 && len(values[0]) > 0 || bytes.HasPrefix(record, []byte("# ")) && r.known == 0)
		records = append(records, r)
	}
	return records
}

func (c *Config) readHeadWith(text []byte, delimiter string) head {
	records := c.headRecords(text, delimiter)
	if len(records) == 0 {
		return head{delimiter: delimiter}
	}
	titles := slices.IndexFunc(records, func(r headRecord) bool { return !r.title })
	titles = max(titles, sparseRows(records))
	if 0 < titles && titles <= titlesMax {
		h := c.classifyFirst(records[titles:], delimiter)
		// A row may have a single value too, so only a sure header makes a title of it.
		if h.header != nil && !h.guessed && records[titles].data == 0 {
			h.titles = titles
			return h
		}
	}
	h := c.classifyFirst(records, delimiter)
	maybeTitle := len(records) > 1 && records[0].isSparseFor(records[1]) && records[1].data == 0
	h.final = h.final && (titles >= 0 || len(records) > titlesMax) && (!maybeTitle || len(records) > 2)
	return h
}

// sparseRows counts the records above a full line of names, if rows follow that: a report's
// parameters, or the merged cells that group its columns. It is -1 without such a line.
func sparseRows(records []headRecord) int {
	for i := 1; i+1 < len(records); i++ {
		names, row := records[i], records[i+1]
		isFull := names.data == 0 && names.filled == names.values && row.values == names.values && row.data > 0
		if isFull && !slices.ContainsFunc(records[:i], func(r headRecord) bool { return !r.isSparseFor(names) }) {
			return i
		}
	}
	return -1
}

// isSparseFor allows for a header whose index column has no name.
func (r headRecord) isSparseFor(names headRecord) bool {
	return r.known == 0 && !r.whole && r.filled < names.filled-1
}

// classifyFirst decides whether the first of records is a header line.
func (c *Config) classifyFirst(records []headRecord, delimiter string) head {
	first := records[0]
	h := head{delimiter: delimiter, values: first.values, final: len(records) > 1 && first.values > 0}
	h.regular = len(records) == 1 || records[1].values == first.values
	isHeader := false
	switch {
	case first.values == 0, c.hasHeader == headerNever:
	case first.whole, c.hasHeader == headerAlways:
		isHeader = true
	case first.data > first.years:
	case first.mostlyKnown(), first.inPlace > 0:
		isHeader = true
	case first.years > 0:
	case c.Columns == nil:
		isHeader = true
	case first.filled < first.values-1: // only an index column has no name
	default:
		h.guessed = h.final && records[1].data > 0
		h.unsure = !h.guessed
		isHeader = h.guessed
	}
	if isHeader {
		h.header = bytes.Clone(first.text)
		h.known = first.known + one(first.whole)
	}
	return h
}
