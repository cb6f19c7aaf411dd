package widen

import (
	"bytes"
	"encoding/binary"
	"math"
	"math/big"
	"strconv"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

// maxExactInteger is the last whole number up to which a double holds all.
const maxExactInteger = 1 << 53

// scalar converts the values of one type for a column.
type scalar struct {
	*column
	from, to                 *datum.Type // without null
	fromNullable, toNullable bool
	convert                  datum.Conversion
	encoder                  datum.Encoder
	text                     []byte
}

// newScalar is for the values of the column itself if own is set, and else for those of a second column.
func newScalar(col *column, from, to *datum.Type, own bool) *scalar {
	s := &scalar{
		column: col, from: valueOf(from), to: valueOf(to), fromNullable: from.Kind == datum.Union, toNullable: to.Kind == datum.Union,
		encoder: datum.Encoder{Loose: true, Keep: datum.FinerTime | datum.RoundedNumber},
	}
	if col.change.To.Kind == datum.JSON && own && s.from.Kind == datum.String {
		s.from = datum.Any // a file does not say that its text is JSON
	}
	if col.change.To.Kind == datum.JSON {
		s.to = datum.Any
	}
	s.convert = s.conversion()
	return s
}

func (s *scalar) conversion() datum.Conversion {
	from, to := s.from, s.to
	isInteger := (from.Kind == datum.Int || from.Kind == datum.Long) && from.Clock == nil
	switch {
	case datum.Copies(from, to):
		return datum.ConversionOf(from, to)
	case to.Kind == datum.String:
		return s.toText
	case isInteger && to.Kind == datum.Double:
		return integerToDouble
	}
	// datum would also take a boolean for 1, a time for its count, and a text for its bytes.
	alike := from.JSONKind() == to.JSONKind() && (from.Clock == nil) == (to.Clock == nil) && from.Kind != datum.String
	if convert := datum.ConversionOf(from, to); alike && convert != nil {
		return convert
	}
	return s.throughJSON
}

func (s *scalar) toText(dst []byte, v datum.Value, _ *datum.Type) ([]byte, datum.Fit) {
	s.text = datum.AppendText(s.text[:0], v)
	return datum.AppendBytes(dst, s.text), datum.Exact
}

func integerToDouble(dst []byte, v datum.Value, _ *datum.Type) ([]byte, datum.Fit) {
	n, _ := datum.CutLong(v.Data)
	if n < -maxExactInteger || n > maxExactInteger {
		return dst, datum.NoFit
	}
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(float64(n))), datum.Exact
}

// throughJSON takes a value for what it prints as.
func (s *scalar) throughJSON(dst []byte, v datum.Value, to *datum.Type) ([]byte, datum.Fit) {
	return s.fromJSON(dst, s.printed(v), to)
}

// printed is valid until the next conversion.
func (s *scalar) printed(v datum.Value) []byte {
	if v.Type.Kind == datum.JSON {
		return v.Content()
	}
	s.text = datum.AppendText(s.text[:0], v)
	isLiteral := v.Type.Clock == nil && (v.Type.Kind == datum.Boolean || v.Type.JSONKind() == datum.Double && isNumber(s.text))
	if isLiteral {
		return s.text
	}
	return datum.AppendString(nil, s.text)
}

func (s *scalar) append(dst, data []byte) ([]byte, error) {
	if s.fromNullable && data[0] == datum.NullBranch {
		return s.appendNull(dst)
	}
	if s.fromNullable {
		data = data[1:]
	}
	if s.toNullable {
		dst = append(dst, datum.ValueBranch)
	}
	v := datum.Value{Type: s.from, Data: data}
	if e := s.converter.unknown.find(s.change); e != nil && s.isRounded(v, e.value) {
		return s.appendUnknown(dst, e, false)
	}
	out, fit := s.convert(dst, v, s.to)
	if fit != datum.Exact {
		return dst, s.inexact(s.printed(v))
	}
	return out, nil
}

func (s *scalar) appendNull(dst []byte) ([]byte, error) {
	e := s.converter.unknown.find(s.change)
	if e == nil || e.value[0] == 'n' || !isScalar(s.valueOf(e)) && s.to.Kind != datum.JSON {
		return append(dst, datum.NullBranch), nil
	}
	return s.appendUnknown(append(dst, datum.ValueBranch), e, true)
}

// valueOf removes the tag of a union whose branches look alike, as in {"double": 1.5}.
func (s *scalar) valueOf(e *entry) []byte {
	if e.value[0] != '{' || s.to.Kind == datum.JSON {
		return e.value
	}
	members := jsonscan.Open(e.value)
	switch string(members.Next()) {
	case `"int"`, `"long"`, `"float"`, `"double"`, `"string"`:
		if value := members.Next(); isScalar(value) && members.Next() == nil {
			return value
		}
	}
	return e.value
}

func isScalar(value []byte) bool { return value[0] != '{' && value[0] != '[' && value[0] != 'n' }

// appendUnknown appends a value of _unknown. One that is rounded stays there too, as a new one would.
func (s *scalar) appendUnknown(dst []byte, e *entry, wasNull bool) ([]byte, error) {
	value := s.valueOf(e)
	out, fit := s.fromJSON(dst, value, s.to)
	if fit == datum.NoFit {
		return dst, s.inexact(value)
	}
	if fit == datum.Exact {
		s.converter.unknown.remove(e)
	}
	if fit == datum.Exact || wasNull {
		s.converter.moved++
	}
	return out, nil
}

// isRounded reports whether v stands for a value of _unknown. Another value there is that of a repeated member.
func (s *scalar) isRounded(v datum.Value, exact []byte) bool {
	if v.Type.Kind == datum.String { // no type holds more of it, and _unknown may say that it is base64
		return false
	}
	if v.Type.IsDecimal() {
		if len(exact) > datum.MaxDigits || bytes.ContainsAny(exact, "eE") { // which could ask for gigabytes
			return false
		}
		n, ok := new(big.Rat).SetString(string(exact))
		return ok && n.FloatString(v.Type.Scale) == string(s.printed(v))
	}
	var err error
	s.text, err = s.encoder.Append(s.text[:0], datum.Value{Type: v.Type, Data: exact, IsJSON: true})
	return err == nil && bytes.Equal(s.text, v.Data)
}

// fromJSON appends a value as the table would take it from a new record.
func (s *scalar) fromJSON(dst, value []byte, to *datum.Type) ([]byte, datum.Fit) {
	out, err := s.encoder.Append(dst, datum.Value{Type: to, Data: value, IsJSON: true})
	switch {
	case err != nil, !datum.HoldsLoosely(to, value), to.Kind == datum.Float && !isFloat(bytes.Trim(value, `"`)):
		return dst, datum.NoFit
	case s.encoder.Unmapped.Len() > 0:
		return out, datum.Rounded
	}
	return out, datum.Exact
}

func isNumber(value []byte) bool {
	digits := bytes.TrimPrefix(value, []byte("-"))
	return len(digits) > 0 && '0' <= digits[0] && digits[0] <= '9'
}

// isFloat reports whether a float prints as the number.
func isFloat(number []byte) bool {
	wide, _ := strconv.ParseFloat(string(number), 64) // the encoder has parsed it
	printed, _ := strconv.ParseFloat(strconv.FormatFloat(float64(float32(wide)), 'e', -1, 32), 64)
	return printed == wide || math.IsNaN(wide)
}

// inexact names the first wider type that holds a JSON value.
func (s *scalar) inexact(value []byte) error {
	for _, wider := range widerThan(s.to, value) {
		if _, fit := s.fromJSON(nil, value, wider.datum(false)); fit != datum.NoFit {
			return &InexactError{Path: s.change.Path, To: wider}
		}
	}
	return &InexactError{Path: s.change.Path, To: Text}
}

// widerThan returns the types between t and text that may hold a JSON value.
func widerThan(t *datum.Type, value []byte) []Type {
	switch {
	case t.Clock != nil:
	case t.Kind == datum.Int:
		return []Type{{Kind: datum.Long}, {Kind: datum.Double}}
	case t.Kind == datum.Long, t.Kind == datum.Float:
		return []Type{{Kind: datum.Double}}
	case t.IsDecimal() && isNumber(value):
		whole, fraction, _ := bytes.Cut(bytes.TrimPrefix(value, []byte("-")), []byte("."))
		scale := max(t.Scale, len(bytes.TrimRight(fraction, "0")))
		if precision := max(t.Precision-t.Scale, len(whole)) + scale; t.Precision < precision && precision <= parquet.MaxPrecision {
			return []Type{{Kind: datum.Bytes, Precision: precision, Scale: scale}}
		}
	}
	return nil
}
