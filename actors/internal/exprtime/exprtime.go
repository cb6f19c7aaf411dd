// Package exprtime gives the time functions of github.com/expr-lang/expr a zone. The library's
// date() reads a time without an offset as UTC.
package exprtime

import (
	"errors"
	"time"

	"github.com/expr-lang/expr"
	"github.com/expr-lang/expr/builtin"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// Date is the option for a date() that reads in zone, unless its arguments name another.
func Date(zone *time.Location) expr.Option {
	date := builtin.Builtins[builtin.Index["date"]].Func
	return expr.Function("date", func(args ...any) (any, error) {
		in := zone
		if own, ok := args[0].(*time.Location); ok {
			in, args = own, args[1:]
		}
		if len(args) == 3 {
			name, ok := args[2].(string)
			if !ok {
				return nil, errors.New("the third argument of date is no name of a zone")
			}
			var err error
			if in, err = time.LoadLocation(name); err != nil {
				return nil, err
			}
			args = args[:2]
		}
		result, err := date(append([]any{eventtime.Wall}, args...)...)
		if t, ok := result.(time.Time); err != nil || ok && t.Location() == eventtime.Wall {
			return eventtime.InZone(t, in), err
		}
		// The text has a zone. If that is an abbreviation, only the real zone knows its offset.
		return date(append([]any{in}, args...)...)
	}, new(func(any, ...any) time.Time))
}

// Now is the option for a now() in zone.
func Now(zone *time.Location) expr.Option {
	return expr.Function("now", func(...any) (any, error) { return time.Now().In(zone), nil }, new(func() time.Time))
}
