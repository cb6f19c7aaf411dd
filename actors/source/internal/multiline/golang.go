package multiline

import (
	"bytes"
	"regexp"
)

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
