package exprlib

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/expr-lang/expr"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// Date is the option for a date() that reads in zone, unless its arguments name another. c may be nil.
func Date(zone *time.Location, c *eventtime.Context) expr.Option {
	return expr.Function("date", func(args ...any) (any, error) {
		in := zone
		if own, ok := args[0].(*time.Location); ok {
			in, args = own, args[1:]
		}
		if len(args) == 0 || len(args) > 3 {
			return nil, errors.New("date takes a time, then a layout and a zone if needed")
		}
		if len(args) == 3 {
			name, ok := args[2].(string)
			if !ok {
				return nil, errors.New("the third argument of date is no name of a zone")
			}
			var err error
			if in, err = eventtime.Zone(name); err != nil {
				return nil, err
			}
		}
		text := textOf(args[0])
		t, err := read(text, args[1:], in, c)
		if err != nil {
			return nil, fmt.Errorf("invalid date %.40s: %w", text, err)
		}
		return t, nil
	}, new(func(any, ...any) time.Time))
}

func textOf(v any) string {
	switch v := v.(type) {
	case string:
		return v
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case time.Time:
		return v.Format(time.RFC3339Nano)
	}
	return fmt.Sprint(v)
}

// read takes a layout as the first of options. A time of day alone is in the year 0, as in the library.
func read(text string, options []any, zone *time.Location, c *eventtime.Context) (time.Time, error) {
	layout := time.TimeOnly
	if len(options) > 0 {
		layout = textOf(options[0])
		if r, hasDate := eventtime.NewLayoutReader(layout, zone); hasDate {
			return r.Read(text, c)
		}
	} else if len(text) > len(layout) || len(text) < 3 || text[1] != ':' && text[2] != ':' {
		return eventtime.Auto(zone).Read(text, c)
	}
	t, err := time.ParseInLocation(layout, text, zone)
	if err != nil {
		return t, eventtime.ErrNoTime
	}
	return t, nil
}

// Now is the option for a now() in zone.
func Now(zone *time.Location) expr.Option {
	return expr.Function("now", func(...any) (any, error) { return time.Now().In(zone), nil }, new(func() time.Time))
}
