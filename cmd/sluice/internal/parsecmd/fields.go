package parsecmd

import (
	"bytes"
	"cmp"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

// fieldsShown bounds the rows of the table, as each logfmt line can bring new keys.
const fieldsShown = 1000

// fields counts the values of each field and type. A field with two types has two rows, which
// shows the values that did not fit.
type fields struct {
	rows  []*row // those of one field together
	index map[column]*row
	more  bool
}

type column struct{ name, typ string }

type row struct {
	column
	count   int
	example string
}

// add counts a body, which has no name, or the value of a field.
func (f *fields) add(name string, value []byte) {
	if value = bytes.TrimSpace(value); name == "" && (!jsonscan.Valid(value) || value[0] != '{') {
		f.count(column{"(body)", "string"}, value)
		return
	}
	switch value[0] {
	case '{':
		if name != "" {
			name += "."
		}
		members := jsonscan.Open(value)
		for key := members.Next(); key != nil; key = members.Next() {
			f.add(name+cmp.Or(string(unquote(key)), `""`), members.Next())
		}
	case '"':
		text, typ := unquote(value), "string"
		if _, err := time.Parse(time.RFC3339, string(text)); err == nil {
			typ = "time"
		}
		f.count(column{name, typ}, text)
	case '[':
		f.count(column{name, "array"}, value)
	case 't', 'f':
		f.count(column{name, "bool"}, value)
	case 'n':
	default:
		typ := "int"
		if bytes.ContainsAny(value, ".eE") {
			typ = "float"
		}
		f.count(column{name, typ}, value)
	}
}

func unquote(quoted []byte) []byte { return jsonscan.Unescape(nil, quoted[1:len(quoted)-1]) }

func (f *fields) count(c column, value []byte) {
	r := f.index[c]
	if r == nil {
		if len(f.rows) == fieldsShown {
			f.more = true
			return
		}
		r = &row{column: c, example: terminal.Clip(string(value), clipWidth)}
		at := slices.IndexFunc(f.rows, func(other *row) bool { return other.name == c.name }) + 1
		f.rows = slices.Insert(f.rows, cmp.Or(at, len(f.rows)), r)
		if f.index == nil {
			f.index = map[column]*row{}
		}
		f.index[c] = r
	}
	r.count++
}

func (f *fields) print(w io.Writer) error {
	var rows [][]string
	for _, r := range f.rows {
		rows = append(rows, []string{r.name, r.typ, strconv.Itoa(r.count), r.example})
	}
	err := cli.Table(w, "FIELD TYPE EVENTS EXAMPLE", rows)
	if f.more {
		cli.Say(w, "Only the first %d fields are shown.", fieldsShown)
	}
	return err
}
