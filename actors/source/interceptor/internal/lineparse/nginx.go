package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	nginxCommon   = `$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent`
	nginxCombined = nginxCommon + ` "$http_referer" "$http_user_agent"`

	commonLogTime = "02/Jan/2006:15:04:05 -0700"
)

// nginxFormats has main because the packages and images of nginx.org use it.
var nginxFormats = map[string]string{"combined": nginxCombined, "main": nginxCombined + ` "$http_x_forwarded_for"`, "common": nginxCommon}

// nginxVariables are those that are more than any text.
var nginxVariables = func() map[string]variable {
	known := map[string]variable{
		"time_local":   {field: field{typ: typeTime}, shape: shapeTime, example: commonLogTime},
		"time_iso8601": {field: field{typ: typeTime}, shape: shapeTime, example: "2006-01-02T15:04:05-07:00"},
	}
	add := func(typ valueType, s shape, names string) {
		for name := range strings.FieldsSeq(names) {
			known[name] = variable{field: field{typ: typ}, shape: s}
		}
	}
	add(typeInt, shapeWord, `status body_bytes_sent bytes_sent bytes_received request_length content_length connection connection_requests
		pid remote_port server_port realip_remote_port proxy_protocol_port proxy_protocol_server_port proxy_port
		tcpinfo_rtt tcpinfo_rttvar tcpinfo_snd_cwnd tcpinfo_rcv_space connections_active connections_reading connections_writing connections_waiting`)
	add(typeFloat, shapeWord, `request_time connection_time session_time gzip_ratio msec`)
	add(typeInt, shapeList, `upstream_status upstream_response_length upstream_bytes_received upstream_bytes_sent`)
	add(typeFloat, shapeList, `upstream_response_time upstream_connect_time upstream_header_time upstream_queue_time
		upstream_first_byte_time upstream_session_time`)
	add(typeString, shapeList, `upstream_addr http_x_forwarded_for proxy_add_x_forwarded_for`)
	add(typeString, shapeAddress, `remote_addr server_addr realip_remote_addr proxy_protocol_addr proxy_protocol_server_addr`)
	add(typeString, shapeWord, `host hostname server_name scheme request_method server_protocol request_id pipe
		ssl_protocol ssl_cipher upstream_cache_status`)
	add(typeString, shapeUser, `remote_user`)
	add(typeString, shapeRequest, `request`)
	return known
}()

func nginxVariable(name string) variable {
	v := nginxVariables[name]
	v.name = name
	return v
}

func newNginx(c *config) format {
	return newTemplates(c, compileNginx, nginxFormats, "combined", "main", "common")
}

// compileNginx reads a log_format directive, its quoted strings, or the format itself.
func compileNginx(c *config, pattern string) (*template, error) {
	t := &template{}
	rest, err := t.readLogFormat(pattern)
	if err != nil {
		return nil, err
	}
	for {
		literal, after, found := strings.Cut(rest, "$")
		if t.addLiteral(literal); !found {
			break
		}
		name := after[:len(after)-len(strings.TrimLeftFunc(after, isNameRune))]
		rest = after[len(name):]
		if strings.HasPrefix(after, "{") {
			if name, rest, found = strings.Cut(after[1:], "}"); !found {
				return nil, errors.New("a ${ is not closed; add the }")
			}
		}
		if name == "" {
			return nil, errors.New("a $ is not followed by a variable's name; write it like $status")
		}
		t.add(nginxVariable(strings.ToLower(name)))
	}
	// The event's time is called time, whichever variable has it.
	for _, name := range []string{"time_iso8601", "time_local", "msec"} {
		if i := slices.IndexFunc(t.variables, func(v *variable) bool { return v.name == name }); i >= 0 {
			t.variables[i].name, t.variables[i].typ = "time", typeTime
			if c.timeField == name {
				c.timeField = "time"
			}
			break
		}
	}
	return t, nil
}

func isNameRune(r rune) bool {
	return r < 0x80 && (isLetter(byte(r)) || '0' <= r && r <= '9' || r == '_')
}

// readLogFormat returns the format that pattern states, and sets t.escaping.
func (t *template) readLogFormat(pattern string) (string, error) {
	whole := isDirective(pattern, "log_format")
	// A format itself may begin with a double quote, as in "$request" $status.
	quoted := strings.HasPrefix(pattern, "'") || strings.HasPrefix(pattern, `"`) && (strings.HasSuffix(pattern, ";") || strings.Contains(pattern, `\"`))
	if !whole && !quoted && !strings.HasPrefix(pattern, "escape=") {
		return strings.ReplaceAll(pattern, `\t`, "\t"), nil
	}
	words, err := arguments(pattern)
	if err != nil {
		return "", err
	}
	if whole {
		if len(words) < 3 {
			return "", errors.New("log_format needs a name and then the format; paste the whole directive")
		}
		words = words[2:]
	}
	if name, ok := strings.CutPrefix(words[0], "escape="); ok {
		i := slices.Index([]string{"default", "json", "none"}, name)
		if i < 0 {
			return "", fmt.Errorf("unknown escape=%s; use default, json or none", name)
		}
		t.escaping, words = escaping(i), words[1:]
	}
	return strings.Join(words, ""), nil
}

// listSuffix makes the name of the field that keeps such a list.
const listSuffix = "_all"

// isUpstream reports whether a field is likely one of nginx's upstream variables. The short names
// are those of the log format in nginx's guide.
func isUpstream(name string) bool {
	return strings.Contains(strings.ToLower(name), "upstream") || name == "urt" || name == "uct" || name == "uht"
}

// upstreamList writes one number for the list that nginx logs after a retry ("0.1, 0.2") or an internal
// redirect ("0.1 : 0.2"): the last status, or else the sum. A try without a value is "-".
func (w *writer) upstreamList(f *field, text []byte) bool {
	if !isUpstream(f.name) {
		return false
	}
	lastOnly := strings.Contains(strings.ToLower(f.name), "status")
	var sum float64
	decimals, found := 0, false
	for group := range bytes.SplitSeq(text, []byte(" : ")) {
		for item := range bytes.SplitSeq(group, []byte(", ")) {
			if string(item) == "-" {
				continue
			}
			_, fraction, _ := bytes.Cut(item, []byte("."))
			if !isPlainNumber(item) || f.typ == typeInt && len(fraction) > 0 {
				return false
			}
			if lastOnly {
				sum = 0
			}
			x, _ := strconv.ParseFloat(view(item), 64) // it is a plain number
			sum += x
			decimals = max(decimals, len(fraction))
			found = true
		}
	}
	if f.typ == typeFloat {
		decimals = max(decimals, 1)
	}
	if found {
		w.buf = strconv.AppendFloat(w.buf, sum, 'f', decimals, 64)
	} else {
		w.buf = append(w.buf, "null"...)
	}
	w.extra = appendString(append(w.extra, ','), []byte(f.name))
	w.extra = append(w.extra[:len(w.extra)-1], listSuffix+`":`...)
	w.extra = appendString(w.extra, text)
	return true
}
