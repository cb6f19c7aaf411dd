package sql

import (
	"database/sql"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"math/big"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// rowOverhead is about what a row takes in memory besides its text.
	rowOverhead = 32
	keyBytesMax = 1024
)

// page is the result of one query. It is read whole before anything is emitted, so that a
// full channel keeps no transaction open.
type page struct {
	text      []byte
	rows      []row
	sent      int  // how many rows the server sent
	truncated bool // max.bytes ended it

	overflowKey string // of the row that did not fit
	keyType     string
}

// full reports whether more rows may follow those of a query for limit.
func (p *page) full(limit int) bool { return p.truncated || p.sent >= limit }

type row struct {
	end int    // of its body in text
	key string // its value of the incremental column
}

func (p *page) start(i int) int {
	if i == 0 {
		return 0
	}
	return p.rows[i-1].end
}

// mayTie reports whether the server is likely to take two keys for equal. MySQL's default collations
// ignore case, accents and trailing spaces. Other ties are found by the query for tiedRows.
func mayTie(a, b string) bool { return a == b || strings.EqualFold(plainKey(a), plainKey(b)) }

// plainKey removes accents, trailing spaces, and the trailing zeros of a fraction.
func plainKey(key string) string {
	if strings.Contains(key, ".") && isNumber.MatchString(key) {
		return strings.TrimSuffix(strings.TrimRight(key, "0"), ".")
	}
	return strings.Map(func(r rune) rune {
		if unicode.Is(unicode.Mn, r) {
			return -1
		}
		return r
	}, norm.NFD.String(strings.TrimRight(key, " ")))
}

// dropLastKey removes the rows with the last key, for a result that was truncated: there
// may be more of them, which a query for greater keys would miss.
func (p *page) dropLastKey() {
	n := len(p.rows)
	for n > 0 && mayTie(p.rows[n-1].key, p.rows[len(p.rows)-1].key) {
		n--
	}
	p.rows = p.rows[:n]
}

// keyBoundary moves the end of the batch [from, to) so that it parts no rows with the
// same key: back if possible, else forward.
func (p *page) keyBoundary(from, to int) int {
	parts := func(i int) bool { return i < len(p.rows) && mayTie(p.rows[i].key, p.rows[i-1].key) }
	for i := to; i > from; i-- {
		if !parts(i) {
			return i
		}
	}
	for parts(to) {
		to++
	}
	return to
}

func (p *page) slab(from, to int) *record.Slab {
	batch := record.NewSlab(p.start(to) - p.start(from) + batching.Headroom)
	for i := from; i < to; i++ {
		batch.Append(p.body(i))
	}
	return batch
}

// pageReader turns results into pages.
type pageReader struct {
	format   *csvFormat
	maxBytes int
	key      int  // the index of the incremental column, or -1
	keyLast  bool // in its place: the last column is the key, and no part of the body
	// after is the key of the last row emitted, if there is one. Rows with that key, which
	// a query with >= returns again, are skipped.
	after *string
	tied  bool // the reverse: only rows with that key are read
	exact bool // the server does not select those, so no other spelling counts
}

func (r pageReader) read(rows *sql.Rows) (p page, err error) {
	columns, err := rows.ColumnTypes()
	if err != nil {
		return p, err
	}
	values, targets, types := make([]any, len(columns)), make([]any, len(columns)), make([]string, len(columns))
	for i, c := range columns {
		targets[i], types[i] = &values[i], c.DatabaseTypeName()
	}
	body, size, previous := values, 0, r.after
	if r.keyLast {
		r.key, body = len(values)-1, values[:len(values)-1]
	}
	if r.key >= len(values) {
		return p, resultError("the query's columns have changed")
	}
	for ; rows.Next(); p.sent++ {
		if err := rows.Scan(targets...); err != nil {
			return p, err
		}
		var key string
		if r.key >= 0 {
			if p.keyType = types[r.key]; r.tied {
				previous = nil
			}
			if key, err = r.nextKey(previous, values[r.key], types[r.key]); err != nil {
				return p, resultError(fmt.Sprintf("the incremental column %q %v", servertext.OneLine(columns[r.key].Name()), err))
			}
			if previous = &key; r.skips(key, p.keyType) {
				continue
			}
		}
		p.text = r.format.appendRow(p.text, body, types)
		if size += rowOverhead + len(key); size+len(p.text) > r.maxBytes {
			p.truncated, p.overflowKey = true, key
			break
		}
		p.rows = append(p.rows, row{len(p.text), key})
	}
	return p, nil
}

// skips reports whether a custom query has returned a row that was not asked for.
func (r pageReader) skips(key, typ string) bool {
	switch {
	case r.after == nil:
		return false
	case r.tied && r.exact:
		return key != *r.after
	case r.tied: // only the server can compare texts
		return !mayTie(key, *r.after) && ordered(key, typ)
	}
	return key == *r.after
}

// nextKey checks that the rows are in order; otherwise a position would skip some.
func (r pageReader) nextKey(previous *string, value any, typ string) (string, error) {
	key := keyText(value, typ)
	switch {
	case value == nil:
		return "", resultError("is NULL in a row; exclude such rows in the query")
	case isBinary(typ) || !utf8.ValidString(key) || len(key) > keyBytesMax:
		return "", fmt.Errorf("is binary, or longer than %d bytes; choose a number, a time or a short text", keyBytesMax)
	case previous != nil && !r.keyLast && falls(*previous, key, typ):
		return "", fmt.Errorf("falls from %s to %s; order the query by it, name the right column in incremental.column.name, "+
			"or set custom.query.position = count", *previous, key)
	}
	return key, nil
}

const zonedTime = "2006-01-02 15:04:05.999999999-07:00"

// keyText is a value as the server reads it back, without loss.
func keyText(value any, typ string) string {
	switch v := value.(type) {
	case []byte:
		return string(v)
	case float32:
		return strconv.FormatFloat(float64(v), 'f', -1, 64)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case time.Time:
		switch typ {
		case "TIMESTAMPTZ":
			return v.UTC().Format(zonedTime) // local times repeat when summer time ends
		case "DATE":
			return v.Format(time.DateOnly)
		case "TIME":
			return v.Format("15:04:05.999999999")
		}
		return v.Format("2006-01-02 15:04:05.999999999")
	}
	return fmt.Sprint(value)
}

func isText(typ string) bool {
	return strings.Contains(typ, "CHAR") || strings.Contains(typ, "TEXT") || typ == "ENUM"
}

// ordered reports whether falls can compare keys like this one.
func ordered(key, typ string) bool {
	return !isText(typ) && (isNumber.MatchString(key) || isTime.MatchString(key))
}

// falls compares numbers and times. The order of text is the server's collation.
func falls(from, to, typ string) bool {
	if isText(typ) {
		return false
	}
	if a, err := strconv.ParseInt(from, 10, 64); err == nil {
		if b, err := strconv.ParseInt(to, 10, 64); err == nil {
			return b < a
		}
	}
	if isNumber.MatchString(from) && isNumber.MatchString(to) {
		a, okA := new(big.Rat).SetString(from)
		b, okB := new(big.Rat).SetString(to)
		return okA && okB && b.Cmp(a) < 0
	}
	// keyText's times sort as text: the + of a zone sorts before the point and the digits.
	return isTime.MatchString(from) && isTime.MatchString(to) && to < from
}

// rowHashes are the 64-bit FNV-1a hashes of the bodies of rows that share a key. They tell
// a row that comes later with that key from those that were emitted.
type rowHashes []byte

const (
	hashBytes = 8
	// storedHashesMax keeps the checkpoints of all channels within one transaction of the store.
	storedHashesMax = 4096
)

func (p *page) body(i int) []byte { return p.text[p.start(i):p.rows[i].end] }

func (p *page) hashes(from, to int) rowHashes {
	hashes, h := make(rowHashes, 0, (to-from)*hashBytes), fnv.New64a()
	for i := from; i < to; i++ {
		h.Reset()
		_, _ = h.Write(p.body(i)) // it cannot fail
		hashes = h.Sum(hashes)
	}
	return hashes
}

// lastHashes covers the rows of [from, to) that have the last one's key.
func (p *page) lastHashes(from, to int) rowHashes {
	first := to - 1
	for first > from && mayTie(p.rows[first-1].key, p.rows[to-1].key) {
		first--
	}
	return p.hashes(first, to)
}

// emittedRows counts the rows of the last page, until the server has said which of them tie
// with the position. Its collation may differ from mayTie in both directions.
type emittedRows map[keyedHash]int

type keyedHash struct{ key, hash string }

func (p *page) keyedHash(i int) keyedHash { return keyedHash{p.rows[i].key, string(p.hashes(i, i+1))} }

// emittedRows is nil where mayTie is exact.
func (p *page) emittedRows() emittedRows {
	if ordered(p.rows[len(p.rows)-1].key, p.keyType) {
		return nil
	}
	rows := emittedRows{}
	for i := range p.rows {
		rows[p.keyedHash(i)]++
	}
	return rows
}

// among returns the hashes of those whose key is in ties.
func (e emittedRows) among(ties *page) rowHashes {
	tied := map[string]bool{}
	for _, r := range ties.rows {
		tied[r.key] = true
	}
	seen := rowHashes{}
	for row, count := range e {
		if tied[row.key] {
			seen = append(seen, strings.Repeat(row.hash, count)...)
		}
	}
	return seen
}

// added returns the rows of ties that seen lacks, and the hashes of all. If there are as many
// rows as before, one that differs was updated and is not new, unless seen is of mixed keys.
// A nil seen is from a checkpoint without hashes, whose rows count as emitted.
func (seen rowHashes) added(ties *page, mixed bool) (late page, now rowHashes) {
	now = ties.hashes(0, len(ties.rows))
	if seen == nil || len(seen) == len(now) && !mixed {
		return late, now
	}
	left := map[uint64]int{}
	for i := 0; i+hashBytes <= len(seen); i += hashBytes {
		left[binary.BigEndian.Uint64(seen[i:])]++
	}
	for i, r := range ties.rows {
		hash := binary.BigEndian.Uint64(now[i*hashBytes:])
		if left[hash]--; left[hash] < 0 {
			late.text = append(late.text, ties.body(i)...)
			late.rows = append(late.rows, row{len(late.text), r.key})
		}
	}
	return late, now
}
