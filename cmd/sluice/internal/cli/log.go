package cli

import (
	"io"
	"log/slog"
)

// NewLogger writes remarks of level and above to w.
func NewLogger(w io.Writer, level string) *slog.Logger {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		l = slog.LevelInfo
	}
	if files, ok := w.(LogFiles); ok {
		return slog.New(files.Handler(l))
	}
	return slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: l}))
}

// LogFiles is an output whose files have their own levels, as an agent's have.
type LogFiles interface {
	Handler(slog.Level) slog.Handler
}
