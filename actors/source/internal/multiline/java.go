package multiline

import (
	"bytes"
	"regexp"
)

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
