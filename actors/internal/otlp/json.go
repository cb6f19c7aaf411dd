package otlp

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// The scalars of OTLP's JSON. A number may come with or without quotes; those of 64 bits
// are written with them.
type (
	nanos    uint64
	integer  int64
	count    uint32
	severity int32
	double   float64
	id       []byte // hexadecimal, where protobuf's JSON would have base64
)

func unquoted(data []byte) string {
	if string(data) == "null" {
		return "0"
	}
	return strings.Trim(string(data), `"`)
}

func numberError(err error, data []byte) error {
	if err != nil {
		return fmt.Errorf("%.40q is not a number in the field's range", data)
	}
	return nil
}

func (n nanos) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"%d"`, n), nil }

func (n *nanos) UnmarshalJSON(data []byte) error {
	v, err := strconv.ParseUint(unquoted(data), 10, 64)
	*n = nanos(v)
	return numberError(err, data)
}

func (n integer) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"%d"`, n), nil }

func (n *integer) UnmarshalJSON(data []byte) error {
	v, err := strconv.ParseInt(unquoted(data), 10, 64)
	*n = integer(v)
	return numberError(err, data)
}

func (n *count) UnmarshalJSON(data []byte) error {
	v, err := strconv.ParseUint(unquoted(data), 10, 32)
	*n = count(v)
	return numberError(err, data)
}

// UnmarshalJSON also takes the enum's names, as the Collector does.
func (n *severity) UnmarshalJSON(data []byte) error {
	text := unquoted(data)
	if name, ok := strings.CutPrefix(text, "SEVERITY_NUMBER_"); ok {
		level := strings.TrimRight(name, "234")
		step, _ := strconv.Atoi(name[len(level):])
		if i := slices.Index([]string{"TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL"}, level); i >= 0 {
			*n = severity(4*i + max(step, 1))
		}
		return nil
	}
	v, err := strconv.ParseInt(text, 10, 32)
	*n = severity(v)
	return numberError(err, data)
}

func (d double) MarshalJSON() ([]byte, error) {
	switch f := float64(d); {
	case math.IsNaN(f):
		return []byte(`"NaN"`), nil
	case math.IsInf(f, 1):
		return []byte(`"Infinity"`), nil
	case math.IsInf(f, -1):
		return []byte(`"-Infinity"`), nil
	default:
		return json.Marshal(f)
	}
}

func (d *double) UnmarshalJSON(data []byte) error {
	v, err := strconv.ParseFloat(unquoted(data), 64)
	*d = double(v)
	return numberError(err, data)
}

func (i id) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, i), nil }

func (i *id) UnmarshalText(text []byte) (err error) {
	if *i, err = hex.AppendDecode(nil, text); err != nil {
		return errors.New("a traceId or spanId is not hexadecimal")
	}
	return nil
}

func decodeJSON(data []byte) (*Request, error) {
	if countElements(data) > ElementsMax {
		return nil, ErrTooMany
	}
	r := new(Request)
	err := json.Unmarshal(data, r)
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		err = fmt.Errorf("unexpected %s at byte %d, in %q", e.Value, e.Offset, e.Field)
	} else if e, ok := errors.AsType[*json.SyntaxError](err); ok {
		err = fmt.Errorf("%w at byte %d", err, e.Offset)
	}
	return r, err
}

// countElements counts the elements of all arrays, before anything is allocated for them.
func countElements(data []byte) (n int) {
	var open []byte
	for i := 0; i < len(data); i++ {
		switch c := data[i]; c {
		case '"':
			i = jsonscan.StringEnd(data, i) - 1
		case '[', '{':
			open = append(open, c)
			fallthrough
		case ',':
			if len(open) > 0 && open[len(open)-1] == '[' {
				n++
			}
		case ']', '}':
			open = open[:max(0, len(open)-1)]
		}
	}
	return n
}

// marshal is for this package's types, which always have an encoding.
func marshal(v any) []byte {
	var b bytes.Buffer
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n"))
}
