package multiline

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// messageLinesMax bounds the further lines of an exception's message. They can be any text,
// so an exception without frames would otherwise take all that follows.
const messageLinesMax = 100

// presets is a set of languages whose stack traces are recognized.
type presets uint8

const (
	java presets = 1 << iota
	python
	golang
)

var presetsByName = map[string]presets{"java": java, "python": python, "go": golang}

func readPresets(settings topologies.Settings) (p presets) {
	for name := range strings.FieldsSeq(strings.ReplaceAll(settings.String(kinds.MultilinePreset), ",", " ")) {
		preset, ok := presetsByName[strings.ToLower(name)]
		if !ok {
			settings.Fail(kinds.MultilinePreset, fmt.Sprintf("%q is not one of java, python, go", name))
		}
		p |= preset
	}
	switch {
	case settings.Has("multilinePattern"):
		settings.Fail(kinds.MultilinePreset, "cannot be combined with multilinePattern")
	case strings.Trim(settings.String(kinds.MultilinePreset), ", ") == "":
		settings.Fail(kinds.MultilinePreset, "names none of java, python, go")
	}
	return p
}

// section is the part of a stack trace that a line is in.
type section uint8

const (
	outside  section = iota // no trace has begun
	gap                     // an empty line, which may precede a Java trace
	message                 // of an exception or a panic
	preamble                // between a fatal error of Go and its first goroutine
	frames                  // the calls, and what stands between them
	trailing                // the empty line after a Java trace
)

// trace is the state after a line. The zero value is outside of any trace.
type trace struct {
	language presets
	section  section
	lines    int // of the message, after its first
}

// step returns the state after line, and whether line continues event, whose state is t.
// If it does not, the state is that of the event which line begins.
func (p presets) step(t trace, event, line []byte) (_ trace, continues bool) {
	switch t.language {
	case java:
		t, continues = javaContinues(t, event, line)
	case python:
		t, continues = pythonContinues(t, event, line)
	case golang:
		t, continues = goContinues(t, line)
	}
	if continues {
		return t, true
	}
	next, joins := p.begins(t.section == gap, line)
	return next, joins && t.language == 0
}

// begins returns the state after a line that continues no trace, and whether it belongs to
// the log message before it. A frame begins a trace too: the header may have any form, or
// be in the event before, which has reached a limit.
func (p presets) begins(afterGap bool, line []byte) (t trace, joins bool) {
	if len(line) == 0 {
		if p&java == 0 {
			return trace{}, false
		}
		return trace{section: gap}, !afterGap
	}
	if p&python != 0 {
		if t, joins = pythonBegins(line); t.language != 0 {
			return t, joins
		}
	}
	if p&golang != 0 {
		if t, joins = goBegins(line); t.language != 0 {
			return t, joins
		}
	}
	if p&java != 0 {
		return javaBegins(afterGap, line)
	}
	return trace{}, false
}

// messageContinues takes line as more of an exception's message, unless it begins like a log message.
func messageContinues(t trace, event, line []byte) (trace, bool) {
	t.lines++
	isRecord := beginsRecord(line) || isJSONObject(line) && !beginsRecord(event)
	return t, t.lines <= messageLinesMax && !isRecord
}

// recordStart matches how log formats begin: with a time or a level, perhaps coloured or in brackets.
var recordStart = regexp.MustCompile(`^(\x1b\[[\d;]*m)*(\[[^\]]*\] +)?\[? ?(` +
	`\d{4}[-/.]\d\d[-/.]\d\d|\d\d:\d\d:\d\d|\d\d[-/. ](\d\d|[A-Z][a-z]{2})[-/. ]\d\d|[A-Z][a-z]{2} +\d\d?,? \d\d|` +
	`[DIWEF](\d{4}| \d+) |(time|ts|level)=|[\da-f.:]+ - \S+ \[|` +
	`(TRACE|DEBUG|INFO|NOTICE|WARN|WARNING|ERROR|SEVERE|FATAL|CRITICAL)\b)`)

func beginsRecord(line []byte) bool { return recordStart.Match(line[:min(len(line), 128)]) }

func isJSONObject(line []byte) bool { return hasPrefix(line, `{"`) && line[len(line)-1] == '}' }

func isIndented(line []byte) bool { return len(line) > 0 && (line[0] == ' ' || line[0] == '\t') }

func unindented(line []byte) []byte { return bytes.TrimLeft(line, " \t") }

func hasPrefix(line []byte, prefixes ...string) bool {
	for _, prefix := range prefixes {
		if len(line) >= len(prefix) && string(line[:len(prefix)]) == prefix {
			return true
		}
	}
	return false
}
