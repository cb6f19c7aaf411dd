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
