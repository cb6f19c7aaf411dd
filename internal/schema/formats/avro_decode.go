package formats

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema"
)

// avroClock is a logical type that is shown as text.
type avroClock struct {
	kind   string
	unit   time.Duration
	layout string
}

const (
	day         = 24 * time.Hour
	localLayout = "2006-01-02T15:04:05.999999999"
)

var avroClocks = map[string]*avroClock{
	"date":                   {"int", day, time.DateOnly},
	"timestamp-millis":       {"long", time.Millisecond, time.RFC3339Nano},
	"timestamp-micros":       {"long", time.Microsecond, time.RFC3339Nano},
	"timestamp-nanos":        {"long", time.Nanosecond, time.RFC3339Nano},
	"local-timestamp-millis": {"long", time.Millisecond, localLayout},
	"local-timestamp-micros": {"long", time.Microsecond, localLayout},
	"local-timestamp-nanos":  {"long", time.Nanosecond, localLayout},
}

func (c *avroClock) time(count int64) time.Time {
	if c.unit == day {
		return time.Unix(count*int64(day/time.Second), 0).UTC()
	}
	perSecond := int64(time.Second / c.unit)
	return time.Unix(count/perSecond, count%perSecond*int64(c.unit)).UTC()
}

// count is the inverse of time. It fails for a text that the type cannot hold exactly.
func (c *avroClock) count(text string) (count int64, ok bool) {
	t, err := time.Parse(c.layout, text)
	if count = t.Unix() / int64(day/time.Second); c.unit != day {
		count = t.Unix()*int64(time.Second/c.unit) + int64(t.Nanosecond())/int64(c.unit)
	}
	return count, err == nil && c.time(count).Equal(t)
}

func clockOf(t *avroType) *avroClock {
	if c := avroClocks[t.LogicalType]; c != nil && c.kind == t.Type {
		return c
	}
	return nil
}

// datum returns a payload as a well-formed datum within the limits.
func (s *avroSchema) datum(payload []byte) ([]byte, error) {
	if s.root.Type == "bytes" { // serializers write these without a length
		payload = append(binary.AppendVarint(nil, int64(len(payload))), payload...)
	}
	bound := avroBound{in: payload}
	if bound.skip(s.root, 0); bound.err == nil && len(bound.in) > 0 {
		return nil, fmt.Errorf("%d bytes follow the Avro datum", len(bound.in))
	}
	return payload, bound.err
}

func (s *avroSchema) Validate(payload []byte) error {
	_, err := s.datum(payload)
	return err
}

func (s *avroSchema) Decode(payload []byte) ([]byte, error) {
	var v any
	payload, err := s.datum(payload)
	if err == nil {
		_, err = s.codec.Decode(payload, &v, avro.TaggedUnions(), avro.AliasInput())
	}
	if err != nil {
		return nil, err
	}
	out := s.appendJSON(make([]byte, 0, min(2*len(payload)+256, 64<<10)), s.root, v)
	if len(out) > schema.MaxJSONBytes {
		return nil, errTooLarge
	}
	return out, nil
}

// appendJSON prints a decoded value, and stops beyond MaxJSONBytes. The library's EncodeJSON has
// no limit, and prints times as numbers and decimals as bytes, which nobody can filter by.
func (s *avroSchema) appendJSON(dst []byte, t *avroType, v any) []byte {
	if len(dst) > schema.MaxJSONBytes {
		return dst
	}
	switch v := v.(type) {
	case bool:
		return strconv.AppendBool(dst, v)
	case int32:
		return appendInteger(dst, t, int64(v))
	case int64:
		return appendInteger(dst, t, v)
	case float32:
		return appendFloat(dst, float64(v), 32)
	case float64:
		return appendFloat(dst, v, 64)
	case []byte:
		if isDecimal(t) {
			return append(dst, avro.RatFromBytes(v, t.Scale).FloatString(t.Scale)...)
		}
		return appendBase64(dst, v)
	case []any:
		dst = append(dst, '[')
		for _, item := range v {
			dst = s.appendJSON(appendComma(dst), t.Items, item)
		}
		return append(dst, ']')
	case map[string]any:
		return s.appendMembers(dst, t, v)
	}
	return appendJSON(dst, v)
}

func (s *avroSchema) appendMembers(dst []byte, t *avroType, members map[string]any) []byte {
	out := append(dst, '{')
	switch t.Type {
	case "union":
		for tag, v := range members {
			branch := s.unions[t][tag]
			if !branch.tagged {
				return s.appendJSON(dst, branch.avroType, v)
			}
			out = s.appendJSON(appendName(out, tag), branch.avroType, v)
		}
	case "map":
		for _, key := range slices.Sorted(maps.Keys(members)) {
			out = s.appendJSON(appendName(out, key), t.Values, members[key])
		}
	default:
		for i := 0; i < len(t.Fields) && len(out) <= schema.MaxJSONBytes; i++ {
			f := &t.Fields[i]
			out = s.appendJSON(appendName(out, f.Name), &f.Type, members[f.Name])
		}
	}
	return append(out, '}')
}

func appendInteger(dst []byte, t *avroType, v int64) []byte {
	if clock := clockOf(t); clock != nil {
		if at := clock.time(v); at.Year() >= 1 && at.Year() <= 9999 {
			return append(at.AppendFormat(append(dst, '"'), clock.layout), '"')
		}
	}
	return strconv.AppendInt(dst, v, 10)
}
