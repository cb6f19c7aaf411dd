package daemon

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/sluicehq/sluice/topologies"
)

// redacting hides secrets in a log's attributes, where libraries' errors quote URLs. It
// leaves messages alone: they are constants, or the events of a logger sink.
type redacting struct{ slog.Handler }

func (h redacting) Handle(ctx context.Context, r slog.Record) error {
	clean := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		clean.AddAttrs(redactAttr(a))
		return true
	})
	return h.Handler.Handle(ctx, clean)
}

func (h redacting) WithAttrs(attrs []slog.Attr) slog.Handler {
	return redacting{h.Handler.WithAttrs(redactAttrs(attrs))}
}

func (h redacting) WithGroup(name string) slog.Handler { return redacting{h.Handler.WithGroup(name)} }

func redactAttrs(attrs []slog.Attr) []slog.Attr {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = redactAttr(a)
	}
	return clean
}

// redactAttr keeps the type of a value without secrets.
func redactAttr(a slog.Attr) slog.Attr {
	switch v := a.Value.Resolve(); v.Kind() {
	case slog.KindGroup:
		a.Value = slog.GroupValue(redactAttrs(v.Group())...)
	case slog.KindString, slog.KindAny:
		text := fmt.Sprint(v.Any())
		if clean := topologies.Redact(text); clean != text {
			a.Value = slog.StringValue(clean)
		}
	}
	return a
}
