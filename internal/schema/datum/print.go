package datum

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// AppendJSON appends v on one line. Times are text and decimals are numbers, so that people can
// filter by them. Map keys are sorted.
func (v Value) AppendJSON(dst []byte) ([]byte, error) { return v.appendJSON(dst, false) }

// AppendTypedJSON also writes a whole float as 10.0, for readers that take a field's type from its first value.
func (v Value) AppendTypedJSON(dst []byte) ([]byte, error) { return v.appendJSON(dst, true) }

func (v Value) appendJSON(dst []byte, fractions bool) ([]byte, error) {
	if v.IsJSON {
		return jsonscan.AppendCompact(dst, v.Data), nil
	}
	p := printer{out: dst, start: len(dst), growth: GrowthOf(len(v.Data)), fractions: fractions}
	defer p.growth.End()
	if p.value(v.Type, v.Data); p.full() {
		return dst, ErrTooLarge
	}
	return p.out, nil
}

// printer stops soon after MaxBytes: names can make JSON far larger than its datum.
type printer struct {
	out       []byte
	start     int
	growth    Growth
	fractions bool // see AppendTypedJSON
}

func (p *printer) full() bool { return !p.growth.Fits(len(p.out) - p.start) }

// value prints the datum at the start of data, and returns what follows.
func (p *printer) value(t *Type, data []byte) (rest []byte) {
	v := Value{Type: t}
	switch {
	case t.Kind == Union:
		return p.union(t, data)
	case t.Kind == Array:
		return p.array(t, data)
	case t.Kind == Map:
		return p.entries(t, data)
	case t.Form == Inline:
		v.Data, rest = Cut(t, data)
		p.inline(v.inlined())
	case t.Kind == Record && !t.IsScalar():
		return p.record(t, data)
	default:
		v.Data, rest = Cut(t, data)
		p.scalar(v)
	}
	return rest
}

// inline prints numbers as Protobuf's JSON mapping does.
func (p *printer) inline(v Value) {
	if v.Type.Kind == Double {
		if text, err := json.Marshal(v.float()); err == nil {
			p.out = append(p.out, text...)
			return
		}
	}
	p.value(v.Type, v.Data)
}

func (p *printer) union(t *Type, data []byte) []byte {
	i, data := CutLong(data)
	if !t.Tagged[i] {
		return p.value(t.Branches[i], data)
	}
	p.out = AppendName(append(p.out, '{'), t.Branches[i].Tag())
	data = p.value(t.Branches[i], data)
	p.out = append(p.out, '}')
	return data
}

func (p *printer) record(t *Type, data []byte) []byte {
	p.out = append(p.out, '{')
	if t.PrintOrder == nil {
		for i := range t.Fields {
			data = p.field(&t.Fields[i], data)
		}
	} else {
		fields := make([][]byte, len(t.Fields))
		for i := range fields {
			fields[i], data = Cut(t.Fields[i].Type, data)
		}
		for _, i := range t.PrintOrder {
			p.field(&t.Fields[i], fields[i])
		}
	}
	p.out = append(p.out, '}')
	return data
}

func (p *printer) field(f *Field, data []byte) []byte {
	switch {
	case p.full():
		return nil
	case f.OmitEmpty && data[0] == 0:
		return data[1:]
	}
	p.out = AppendName(p.out, f.Name)
	return p.value(f.Type, data)
}

func (p *printer) array(t *Type, data []byte) []byte {
	p.out = append(p.out, '[')
	items := ItemsOf(t, data)
	for !p.full() && items.Next() {
		p.out = AppendComma(p.out)
		p.value(t.Items, items.Data)
	}
	p.out = append(p.out, ']')
	return items.rest
}

func (p *printer) entries(t *Type, data []byte) []byte {
	starts, rest := sortedEntries(make([]int32, 0, 16), t, data)
	p.out = append(p.out, '{')
	for i := 0; i < len(starts) && !p.full(); i++ {
		key, value := cutBytes(data[starts[i]:])
		p.out = AppendName(p.out, key)
		p.value(t.Items, value)
	}
	p.out = append(p.out, '}')
	return rest
}

// sortedEntries returns where a map's entries begin, in the order of their keys. Of equal keys the last counts.
func sortedEntries(starts []int32, t *Type, data []byte) (_ []int32, rest []byte) {
	items := ItemsOf(t, data)
	for items.Next() {
		starts = append(starts, int32(len(data)-len(items.entry)))
	}
	compare := func(a, b int32) int {
		x, _ := cutBytes(data[a:])
		y, _ := cutBytes(data[b:])
		return bytes.Compare(x, y)
	}
	slices.Reverse(starts)
	slices.SortStableFunc(starts, compare)
	return slices.CompactFunc(starts, func(a, b int32) bool { return compare(a, b) == 0 }), items.rest
}

// SortMap puts the Map at dst[start:] in the order of its keys, each of them once.
func SortMap(dst []byte, start int, t *Type) []byte {
	data, end := dst[start:], len(dst)
	starts, _ := sortedEntries(make([]int32, 0, 16), t, data)
	for _, at := range starts {
		_, value := cutBytes(data[at:])
		dst = append(dst, data[at:len(data)-len(skip(t.Items, value))]...)
	}
	return EndItems(append(dst[:start], dst[end:]...), start, len(starts))
}

var taggedBytes = RecordOf(Field{Name: "bytes", Type: &Type{Kind: Bytes}})

func (p *printer) scalar(v Value) {
	t := v.Type
	if t.Clock != nil {
		if out, ok := v.appendTime(p.out); ok {
			p.out = out
			return
		}
	}
	if n, ok := v.decimal(); ok {
		p.out = append(p.out, n.String()...)
		return
	}
	switch {
	case t.Kind == Null:
		p.out = append(p.out, "null"...)
	case t.Kind == Boolean:
		p.out = strconv.AppendBool(p.out, v.long() == 1)
	case t.isInteger():
		p.out = strconv.AppendInt(p.out, v.long(), 10)
	case t.isFloat():
		start := len(p.out)
		p.out = printFloat(p.out, v.float(), t.bits())
		if p.fractions && !bytes.ContainsAny(p.out[start:], `.e"`) {
			p.out = append(p.out, ".0"...)
		}
	case t.Kind == Enum:
		p.out = AppendString(p.out, t.symbol(v.long()))
	case t.Kind == Record: // a time or decimal that is out of range
		p.record(t, v.Data)
	case t.Kind == String, t.Form == Text && utf8.Valid(v.bytes()):
		p.out = AppendString(p.out, v.bytes())
	case t.Form == Text: // bare base64 would read as a string
		p.record(taggedBytes, v.Data)
	default:
		p.out = append(base64.StdEncoding.AppendEncode(append(p.out, '"'), v.bytes()), '"')
	}
}

// AppendComma precedes an item of the open array or object.
func AppendComma(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '[' || last == '{' {
		return dst
	}
	return append(dst, ',')
}

// AppendName begins a member of the open object.
func AppendName[T string | []byte](dst []byte, name T) []byte {
	return append(AppendString(AppendComma(dst), name), ':')
}

// AppendString escapes as Java's Jackson does, since a GUID is a hash of the text.
func AppendString[T string | []byte](dst []byte, text T) []byte {
	dst = append(dst, '"')
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' {
			dst = append(dst, c)
		} else if short := strings.IndexByte("\"\\\b\t\n\f\r", c); short >= 0 {
			dst = append(dst, '\\', `"\btnfr`[short])
		} else {
			dst = fmt.Appendf(dst, `\u%04X`, c)
		}
	}
	return append(dst, '"')
}

func printFloat(dst []byte, f float64, bits int) []byte {
	switch size := math.Abs(f); {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case size >= 1e-6 && size < 1e15:
		return strconv.AppendFloat(dst, f, 'f', -1, bits)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, bits)
}
