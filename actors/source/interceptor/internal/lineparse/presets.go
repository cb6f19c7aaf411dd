package lineparse

import (
	"bytes"
	"fmt"
	"regexp"
)

// preset is a log with a fixed layout.
type preset struct {
	pattern string // grok
	// rest names the text after the match. It saves matching a long stack trace.
	rest    string
	example string
}

var nginxError = preset{
	pattern: `(?s)(?<time>\d{4}/\d\d/\d\d [\d:]{8}) \[(?<level>[a-z]+)\] (?<pid>\d+)#(?<tid>\d+): (?:\*(?<connection>\d+) )?(?<message>.*?)` +
		`(?:, client: (?<remote_addr>[^ ,]+), server: (?<server_name>[^ ,]*)(?:, request: "(?<request>.*?)")?(?:, subrequest: "(?<subrequest>.*?)")?` +
		`(?:, upstream: "(?<upstream>.*?)")?(?:, host: "(?<host>.*?)")?(?:, referrer: "(?<http_referer>.*)")?)? *\z`,
	example: "2024/03/05 10:00:00 [error] 7#7:",
}

// apacheError has the layouts of 2.2 and 2.4. Only 2.4 names the module, and writes the client's port.
var apacheError = preset{
	pattern: `\[(?<time>\w{3} \w{3} [ \d]\d [\d:.]+ \d{4})\] \[(?:` +
		`(?<level>\w+)\](?: \[client (?<remote_addr>[^\] ]+)\])?|` +
		`(?<module>[\w-]*):(?<level>\w+)\](?: \[pid (?<pid>\d+)(?::tid (?<tid>\d+))?\])?` +
		`(?: (?<source>[\w.]+\(\d+\)):)?(?: (?<os_error>\((?:OS |EAI )?-?\d+\)[^:\[\n]*):)?` +
		`(?: \[(?:client|remote) (?:(?<remote_addr>[^\] ]+):(?<remote_port>\d+)|(?<remote_addr>[^\] ]+))\])?(?: (?<code>AH\d{5}):)?)(?: |\z)`,
	rest:    "message",
	example: "[Tue Mar 05 10:00:00.123456 2024] [core:error]",
}

// springBoot has the layouts of Spring Boot 1 to 3, with the ids that Sleuth or Micrometer Tracing add.
// A thread's name may have brackets, but not one followed by a space.
var springBoot = preset{
	pattern: `(?<time>\d{4}-\d\d-\d\d[T ][\d:.,]+(?:Z|[+-][\d:]+)?) +(?<level>[A-Z]+) +` +
		`(?:\[(?<application>[^,\]]*),(?<trace_id>\w*),(?<span_id>\w*)(?:,\w*)?\] +)?(?:(?<pid>\d+) +|- +)?--- ` +
		`(?:\[(?<application>[^\]\n]*)\] (?:\[(?<group>[^\]\n]*)\] )??)??\[ *(?<thread>(?:[^\]\n]|\]+[^ \]\n])*\]*)\] ` +
		`(?:\[(?:(?<trace_id>\w{16,32}) *-(?<span_id>\w{16})| {17,})\] )?(?<logger>\S+) +: ?`,
	rest:    "message",
	example: "2024-03-05T10:00:00.123Z  INFO 1 --- [main] com.example.App :",
}

func presetOf(p preset) func(*config) format {
	return func(c *config) format {
		x := newExpander(c, true)
		pattern, err := x.expand("format", p.pattern, false)
		e := &expression{captures: x.captures, rest: field{name: p.rest}, mismatch: fmt.Errorf("the line does not begin like '%s'", p.example)}
		if err == nil {
			err = e.compile(c, `\A(?:`+pattern+`)`)
		}
		if err != nil {
			return c.refusePattern("format", err)
		}
		return e
	}
}

// uncoloured reads lines without the colours that Spring Boot writes to a terminal.
type uncoloured struct{ format }

var colour = regexp.MustCompile("\x1b\\[[0-9;]*m")

func newSpring(c *config) format { return uncoloured{presetOf(springBoot)(c)} }

func (u uncoloured) parse(w *writer, line []byte) error {
	if bytes.HasPrefix(line, []byte("\x1b[")) {
		line = colour.ReplaceAll(line, nil)
	}
	return u.format.parse(w, line)
}
