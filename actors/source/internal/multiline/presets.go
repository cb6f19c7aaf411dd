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

var (
	goSignal    = regexp.MustCompile(`^SIG[A-Z]+: [a-z]`)
	goGoroutine = regexp.MustCompile(`^goroutine \d+ .*\[.*\].*:$`)
	goFile      = regexp.MustCompile(`^(\t| +)\S.*\.(go|s):\d+( |$)`) // some forwarders replace the tab
	// goCaller matches the first line of a trace from zap or pkg/errors, which has no header.
	goCaller = regexp.MustCompile(`^(main|[\w-]+(\.[a-z]+)+(/[\w%.-]+)*/[\w%-]+)\.(\(\*?[^\s)]+\)\.)?[\w.\[\]]+$`)
	// goOther matches a function, with arguments or as loggers print it, a register, and the rest of a dump.
	goOther = regexp.MustCompile(`^([^\s(]+(\(\*?[^\s)]+\)[^\s(]+)?\(.*\)|[\w./%-]+\.(\(\*?[^\s)]+\)\.)?[\w.\[\]-]+|` +
		`[a-z][a-z\d]{1,6} +0x[\da-f]+|\.\.\..* frames elided\.\.\.|-----|exit status \d+)$`)
)

func goBegins(line []byte) (_ trace, joins bool) {
	switch {
	case hasPrefix(line, "panic: "):
		return trace{language: golang, section: message}, false
	case hasPrefix(line, "fatal error: ", "runtime: goroutine stack exceeds ", "unexpected fault address "),
		hasPrefix(line, "SIG") && goSignal.Match(line):
		return trace{language: golang, section: preamble}, false
	case isGoroutine(line), hasPrefix(line, "\t") && goFile.Match(line), bytes.IndexByte(line, ' ') < 0 && goCaller.Match(line):
		return trace{language: golang, section: frames}, true
	}
	return trace{}, false
}

func goContinues(t trace, line []byte) (trace, bool) {
	switch {
	case isGoroutine(line), hasPrefix(line, "runtime stack:"):
		return trace{language: golang, section: frames}, true
	case len(line) == 0, line[0] == '\t', line[0] == ' ' && goFile.Match(line), hasPrefix(line, "[signal ", "created by ", "[originating from goroutine "):
		return t, true
	case t.section == message:
		return messageContinues(t, nil, line)
	case t.section == preamble:
		return t, hasPrefix(line, "runtime: ", "fatal error: ", "PC=0x", "signal arrived during ", "instruction bytes: ")
	}
	return t, goOther.Match(line)
}

func isGoroutine(line []byte) bool { return hasPrefix(line, "goroutine ") && goGoroutine.Match(line) }

var (
	javaFrame = regexp.MustCompile(`^(at \S+\.\S+ ?\(.*\)|\.\.\. \d+ (more|common frames omitted))`)
	// javaClass matches a qualified name, and javaException the usual names of a Throwable.
	javaClass     = regexp.MustCompile(`^([a-z]\w*\.){2,}[A-Z][\w$]*$`)
	javaException = regexp.MustCompile(`^(([a-z]\w*\.)+[\w$]*(Exception|Error|Throwable|Failure|Fault)[\w$]*|[A-Z][\w$]*Exception)$`)
)

const javaUncaught = `Exception in thread "`

func javaBegins(afterGap bool, line []byte) (_ trace, joins bool) {
	switch {
	case hasPrefix(line, javaUncaught):
		return trace{language: java, section: message}, false
	case isJavaFrame(line):
		return trace{language: java, section: frames}, true
	case isJavaCause(line), isJavaHeader(afterGap, line):
		return trace{language: java, section: message}, true
	}
	return trace{}, false
}

func javaContinues(t trace, event, line []byte) (trace, bool) {
	switch {
	case isJavaFrame(line):
		return trace{language: java, section: frames}, true
	case isJavaCause(line):
		return trace{language: java, section: message}, true
	case t.section == message && !hasPrefix(line, javaUncaught):
		return messageContinues(t, event, line)
	case t.section == frames && len(line) == 0: // Spring Boot and java.util.logging write one
		return trace{language: java, section: trailing}, true
	}
	return t, t.section == frames && isIndented(line) && !beginsRecord(unindented(line))
}

func isJavaFrame(line []byte) bool {
	text := unindented(line)
	return isIndented(line) && hasPrefix(text, "at ", "... ") && javaFrame.Match(text)
}

// isJavaCause also knows the headers of Logback's root-cause-first format and of Reactor.
func isJavaCause(line []byte) bool {
	text := unindented(line)
	return hasPrefix(text, "Caused by: ", "Wrapped by: ") || isIndented(line) && hasPrefix(text, "Suppressed: ")
}

// isJavaHeader reports whether line is what Throwable.toString returns. After an empty line, any class will do.
func isJavaHeader(afterGap bool, line []byte) bool {
	class := line
	if i := bytes.IndexAny(line, ": "); i >= 0 {
		if line[i] != ':' {
			return false
		}
		class = line[:i]
	}
	if len(class) == 0 || class[0] < 'A' { // most log lines begin with a digit
		return false
	}
	return javaException.Match(class) || afterGap && javaClass.Match(class)
}

var (
	pythonFrame = regexp.MustCompile(`^  File ".*", line \d+`)
	// pythonException matches the line that ends a traceback.
	pythonException = regexp.MustCompile(`^[\pL_][\pL\d_.<>]*(: .*|:)?$`)
)

func pythonBegins(line []byte) (_ trace, joins bool) {
	if isPythonHeader(line) || isPythonChain(line) || hasPrefix(line, `  File "`) && pythonFrame.Match(line) {
		return trace{language: python, section: frames}, true
	}
	return trace{}, false
}

func pythonContinues(t trace, event, line []byte) (trace, bool) {
	switch {
	case isPythonChain(line), hasPrefix(line, pythonStack):
		return trace{language: python, section: frames}, true
	case t.section == message && isPythonHeader(line):
		return t, false
	case t.section == message:
		// Nothing marks the end of a message. Only a log whose lines have a prefix shows it.
		if len(line) == 0 || isIndented(line) || beginsRecord(event) && !hasPrefix(line, "Exception in thread ") {
			return messageContinues(t, event, line)
		}
		return t, false
	case len(line) == 0, isIndented(line), isPythonHeader(line):
		return t, true
	}
	// An exception group and a bare stack end without such a line.
	return trace{language: python, section: message}, !beginsRecord(line) && pythonException.Match(line)
}

// pythonStack is the header of logging's stack_info, which follows any traceback.
const pythonStack = "Stack (most recent call last):"

func isPythonHeader(line []byte) bool {
	return hasPrefix(line, "Traceback (most recent call last):", "  + Exception Group Traceback (most recent call last):", pythonStack)
}

func isPythonChain(line []byte) bool {
	return hasPrefix(line, "During handling of the above exception, another exception occurred:",
		"The above exception was the direct cause of the following exception:")
}
