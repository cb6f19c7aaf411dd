package multiline

import "regexp"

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
