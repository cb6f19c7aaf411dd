package flume

import (
	"fmt"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
)

// invisible is the first invisible character of a property. One that is written as a
// \u escape is meant, and does not count.
type invisible struct {
	name string // "" if there is none
	pos  topologies.Pos
}

func (l *lexer) noteInvisible(char string, line, column int) {
	if len(char) == 1 || l.invisible.name != "" {
		return
	}
	_, name := textfile.Invisible(char)
	l.invisible = invisible{name, topologies.Pos{File: l.file, Line: line, Column: column}}
}

func (l *lexer) warnInvisible(p property) {
	if found := l.invisible; found.name != "" {
		l.fault("SL0570", topologies.Warning, found.pos, 0, fmt.Sprintf("%q has the invisible character %s", shortKey(p.key.s), found.name),
			`retype the line; if the character is meant, write it as a \u escape`, "take it as a part of the key or value too")
	}
	l.invisible = invisible{}
}

// shortKey truncates a key to what fits into a message. A key may have swallowed its value,
// where an invisible character stands for the separator, so it ends there.
func shortKey(key string) string {
	if at, _ := textfile.Invisible(key); at > 0 {
		key = key[:at]
	}
	return fmt.Sprintf("%.80s", key)
}
