package lineparse

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

const (
	apacheCommon   = `%h %l %u %t "%r" %>s %b`
	apacheCombined = apacheCommon + ` "%{Referer}i" "%{User-Agent}i"`
)

// apacheFormats has vhost_combined because Debian writes other_vhosts_access.log in it.
var apacheFormats = map[string]string{"combined": apacheCombined, "common": apacheCommon, "vhost_combined": "%v:%p " + apacheCombined}

// apacheDirective is % with its conditions and modifiers, its argument and its letter.
var apacheDirective = regexp.MustCompile(`^%([!,0-9<>]*)(?:\{([^}]*)\})?([<>]?)(\^t[io]|[A-Za-z%])`)

// apacheNames has the field of each directive, by its argument and letter. They are nginx's
// variables where nginx has one, so that both servers can fill one table.
var apacheNames = map[string]string{
	"a": "remote_addr", "{c}a": "peer_addr", "A": "server_addr", "h": "remote_addr", "{c}h": "peer_host", "l": "remote_ident", "u": "remote_user",
	"b": "body_bytes_sent", "B": "body_bytes_sent", "O": "bytes_sent", "I": "request_length", "S": "bytes_transferred",
	"D": "request_time_us", "{us}T": "request_time_us", "{ms}T": "request_time_ms", "T": "request_time", "{s}T": "request_time",
	"r": "request", "m": "request_method", "U": "uri", "q": "query_string", "H": "server_protocol", "s": "status", "f": "request_filename",
	"v": "server_name", "V": "host", "p": "server_port", "{canonical}p": "server_port", "{local}p": "local_port", "{remote}p": "remote_port",
	"P": "pid", "{pid}P": "pid", "{tid}P": "tid", "{hextid}P": "hextid", "k": "keepalive_requests", "L": "log_id", "{c}L": "connection_log_id",
	"R": "handler", "X": "connection_status",
}

// apachePrefixes has the directives whose argument is a name.
var apachePrefixes = map[string]string{
	"i": "http_", "o": "sent_http_", "C": "cookie_", "e": "env_", "n": "note_", "x": "", "c": "ssl_", "^ti": "trailer_", "^to": "sent_trailer_",
}

func newApache(c *config) format {
	return newTemplates(c, compileApache, apacheFormats, "combined", "common", "vhost_combined")
}

// compileApache reads a LogFormat or CustomLog directive, its quoted string, or the format itself.
func compileApache(c *config, pattern string) (*template, error) {
	text, err := readApacheFormat(pattern)
	if err != nil {
		return nil, err
	}
	t := &template{}
	times := apacheTimes{config: c, template: t}
	for rest := text; ; {
		i := strings.IndexByte(rest, '%')
		if i < 0 {
			t.addLiteral(rest)
			return t, nil
		}
		t.addLiteral(rest[:i])
		m := apacheDirective.FindStringSubmatch(rest[i:])
		if m == nil {
			return nil, errors.New("a % is not followed by a directive; write a percent sign as %%")
		}
		rest = rest[i+len(m[0]):]
		switch argument, letter := m[2], m[4]; letter {
		case "%":
			t.addLiteral("%")
		case "t":
			if err := times.add(argument); err != nil {
				return nil, fmt.Errorf("%s: %w", m[0], err)
			}
		default:
			name, ok := apacheName(argument, letter)
			switch {
			case !ok:
				return nil, fmt.Errorf("unknown directive %s; write %%{NAME}n in its place to read it as text", m[0])
			case m[0] == "%h" && strings.Contains(text, "%a"):
				name = "remote_host"
			case letter == "s" && !strings.Contains(m[0], ">") && strings.Contains(text, "%>s"):
				name = "original_status"
			}
			t.add(apacheVariable(name))
		}
	}
}

func readApacheFormat(pattern string) (string, error) {
	at := 0
	switch {
	case isDirective(pattern, "LogFormat"):
		at = 1
	case isDirective(pattern, "CustomLog"):
		at = 2
	}
	words, err := arguments(pattern)
	switch {
	case at > 0 && err != nil:
		return "", err
	case at > 0 && len(words) <= at:
		return "", errors.New("the directive has no format; paste all of it")
	case at > 0:
		if known, ok := apacheFormats[words[at]]; ok {
			return known, nil
		}
		return words[at], nil
	case strings.HasPrefix(pattern, `"`) && (len(words) == 1 || len(words) == 2 && !strings.Contains(words[1], "%")):
		return words[0], nil
	}
	return configEscapes.Replace(pattern), nil
}

func apacheName(argument, letter string) (string, bool) {
	if argument == "" {
		name, ok := apacheNames[letter]
		return name, ok
	}
	if name, ok := apacheNames["{"+argument+"}"+letter]; ok {
		return name, true
	}
	prefix, ok := apachePrefixes[letter]
	return prefix + strings.Map(func(r rune) rune {
		if isNameRune(r) {
			return r
		}
		return '_'
	}, strings.ToLower(argument)), ok
}

func apacheVariable(name string) variable {
	v := nginxVariable(name)
	switch name {
	case "bytes_transferred", "request_time_us", "request_time_ms", "local_port", "tid", "keepalive_requests", "original_status":
		v.typ, v.shape = typeInt, shapeWord
	case "remote_host", "peer_addr", "peer_host":
		v.shape = shapeAddress
	case "remote_ident":
		v.shape = shapeWord
	}
	return v
}

// timePart is a piece of a time: its SimpleDateFormat pattern, and a shortest text.
type timePart struct{ pattern, example string }

// strftime has the conversions that %{...}t may use, and Apache's two for a fraction.
var strftime = map[string]timePart{
	"Y": {"yyyy", "2006"}, "y": {"yy", "06"}, "m": {"MM", "01"}, "b": {"MMM", "Jan"}, "h": {"MMM", "Jan"}, "B": {"MMMM", "May"},
	"d": {"dd", "02"}, "e": {"dd", " 2"}, "j": {"DDD", "002"}, "a": {"EEE", "Mon"}, "A": {"EEEE", "Monday"},
	"H": {"HH", "15"}, "I": {"hh", "03"}, "p": {"a", "PM"}, "M": {"mm", "04"}, "S": {"ss", "05"}, "z": {"Z", "-0700"}, "Z": {"z", "UTC"},
	"F": {"yyyy-MM-dd", "2006-01-02"}, "D": {"MM/dd/yy", "01/02/06"}, "T": {"HH:mm:ss", "15:04:05"}, "R": {"HH:mm", "15:04"},
	"msec_frac": {"SSS", "000"}, "usec_frac": {"SSSSSS", "000000"},
}

var apacheUnits = map[string]string{"sec": "seconds", "%s": "seconds", "msec": "millis", "usec": "micros"}

// apacheTimes adds the %t directives of a format to its template. Those in a row are one time,
// as in %{%d/%b/%Y %T}t.%{msec_frac}t %{%z}t.
type apacheTimes struct {
	config   *config
	template *template
	count    int
	// open is the last time that has a pattern, and so may go on.
	open    *variable
	pattern string
}

func (a *apacheTimes) add(argument string) (err error) {
	argument = strings.TrimPrefix(strings.TrimPrefix(argument, "begin:"), "end:")
	t := a.template
	if argument == "" || argument == "begin" || argument == "end" {
		t.addLiteral("[")
		a.start().example = commonLogTime
		t.addLiteral("]")
		return nil
	}
	if unit, ok := apacheUnits[argument]; ok {
		v := a.start()
		v.shape = shapeWord
		v.clock, err = a.config.newClock(unit)
		return err
	}
	part, err := translateStrftime(argument)
	if err != nil {
		return err
	}
	// A second date is a second time.
	if v := a.open; v == nil || v != t.variables[len(t.variables)-1] || strings.Contains(a.pattern, "dd") && strings.Contains(part.pattern, "dd") {
		a.open, a.pattern = a.start(), ""
	}
	v := a.open
	a.pattern += quoteLetters(string(v.until)) + part.pattern
	v.example += string(v.until) + part.example
	v.until = nil
	// A pattern without a date so far is refused here, and its field stays text.
	if made, err := a.config.newClock(a.pattern); err == nil {
		v.clock = made
	}
	return nil
}

// start adds a time: time, then time_2 and so on.
func (a *apacheTimes) start() *variable {
	name := "time"
	if a.count++; a.count > 1 {
		name = fmt.Sprint("time_", a.count)
	}
	a.template.add(variable{field: field{name: name, typ: typeTime}, shape: shapeTime})
	return a.template.variables[len(a.template.variables)-1]
}

func translateStrftime(text string) (whole timePart, err error) {
	if strings.HasSuffix(text, "_frac") && strftime[text].pattern != "" {
		return strftime[text], nil
	}
	for {
		literal, rest, found := strings.Cut(text, "%")
		whole.pattern += quoteLetters(literal)
		whole.example += literal
		if !found {
			return whole, nil
		}
		letter := rest[:min(1, len(rest))]
		part, ok := strftime[letter]
		if !ok {
			return whole, fmt.Errorf("the conversion %%%s is not supported; write %%{NAME}n in place of the directive to read it as text", letter)
		}
		whole.pattern += part.pattern
		whole.example += part.example
		text = rest[1:]
	}
}

// quoteLetters makes a literal of a SimpleDateFormat pattern.
func quoteLetters(literal string) string {
	if literal == "" {
		return ""
	}
	return "'" + strings.ReplaceAll(literal, "'", "''") + "'"
}
