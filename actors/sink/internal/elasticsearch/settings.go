package elasticsearch

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/escape"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/topologies"
)

// The default ports: Flume's client used the binary transport protocol, this one uses HTTP.
const (
	httpPort      = "9200"
	transportPort = "9300"
)

type settings struct {
	connection
	index     *indexNamer
	serialize serializer
	recordSettings
	// These take the place of serialize and index, unless they are nil.
	javaSerializer, javaIndex *javaPlugin
	create                    bool // the bulk operation is create, not index
}

func readSettings(s topologies.Settings, env api.Env) (settings, error) {
	c := settings{
		connection: connection{
			hosts: readHosts(s, env), authorization: readAuthorization(s),
			connectTimeout: s.Duration("connectTimeout"), requestTimeout: s.Duration("requestTimeout"),
		},
		index: readIndex(s, env), serialize: logstash(env.Compat), create: chooses(s, "opType", "create"),
	}
	if chooses(s, "serializer", "dynamic") {
		c.serialize = dynamic
	}
	c.recordSettings = readRecordSettings(s, c.create)
	c.readJava(s, env)
	var err error
	if c.tls, err = readTLS(s); err != nil {
		return c, err
	}
	return c, s.Err()
}

// chooses reports whether an enum property is word, or the class whose name has it.
func chooses(s topologies.Settings, property, word string) bool {
	return strings.Contains(strings.ToLower(s.String(property)), word)
}

func readHosts(s topologies.Settings, env api.Env) (hosts []hostURL) {
	entries := strings.FieldsFunc(s.String("hostNames"), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	if len(entries) == 0 {
		s.Fail("hostNames", "want a comma-separated list of host:port or URLs")
	}
	scheme := "http://"
	if s.Bool("ssl") {
		scheme = "https://"
	}
	for n, entry := range entries {
		bare := !strings.Contains(entry, "://")
		if bare {
			entry = scheme + entry
		}
		u, err := parseHost(entry, s.Bool("ssl"))
		if err != nil { // the entry is not quoted: it may hold a password
			s.Fail("hostNames", fmt.Sprintf("entry %d %v", n+1, err))
			continue
		}
		transport := u.Port() == transportPort && !chooses(s, "client", "rest")
		if bare && transport {
			env.Log.Warn("port 9300 is Elasticsearch's transport port; using the HTTP port 9200 instead", "host", u.Hostname())
		}
		if bare && (transport || u.Port() == "") {
			u.Host = net.JoinHostPort(u.Hostname(), httpPort)
		}
		hosts = append(hosts, hostURL(strings.TrimRight(u.String(), "/")))
	}
	return hosts
}

func parseHost(entry string, ssl bool) (*url.URL, error) {
	if strings.Contains(entry, "@") {
		return nil, errors.New("holds credentials; move them to username and password")
	}
	u, err := url.Parse(entry)
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" || strings.ContainsAny(entry, "?#") {
		return nil, errors.New("is neither host:port nor a URL such as https://host:9200")
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		return nil, errors.New("needs a port from 1 to 65535")
	}
	if ssl && u.Scheme == "http" {
		return nil, errors.New("is http://, but ssl is true; write https://")
	}
	return u, nil
}

func readAuthorization(s topologies.Settings) string {
	user, password, key := s.String("username"), s.String("password"), strings.TrimSpace(s.String("apiKey"))
	switch {
	case key != "" && user+password != "":
		s.Fail("apiKey", "set either apiKey or username and password")
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		s.Fail("apiKey", "want the encoded key, or id:key, without spaces")
	case strings.Contains(key, ":"):
		return "ApiKey " + base64.StdEncoding.EncodeToString([]byte(key))
	case key != "":
		return "ApiKey " + key
	case user == "" && password != "":
		s.Fail("password", "it needs a username")
	case user != "" && password == "":
		s.Fail("username", "it needs a password")
	case strings.Contains(user, ":"):
		s.Fail("username", "it cannot contain ':'")
	case user != "":
		return "Basic " + base64.StdEncoding.EncodeToString([]byte(user+":"+password))
	}
	return ""
}

func readTLS(s topologies.Settings) (*tls.Config, error) {
	if !s.Bool("ssl") && !chooses(s, "hostNames", "https://") {
		return nil, nil
	}
	return tlsprops.MutualHTTPS(s)
}

func readIndex(s topologies.Settings, env api.Env) *indexNamer {
	n := &indexNamer{pattern: strings.TrimSpace(s.String("indexName"))}
	if n.pattern == "" {
		n.pattern = "flume" // as in Flume
	}
	literal := replaceEscapes(n.pattern, func(esc string) string {
		n.timed = n.timed || unicode.IsLetter(rune(esc[1]))
		return ""
	})
	if strings.ContainsFunc(literal, func(r rune) bool { return forbidden(r) || unicode.IsUpper(r) }) {
		s.Fail("indexName", `an index name is lowercase, and has no space and none of \ / * ? " < > | , # :`)
	}
	format, dateZone, escapeZone := readDate(s, env.Compat)
	var err error
	if !chooses(s, "indexNameBuilder", "simple") {
		n.timed = true
		if n.date, err = eventtime.ParseDateFormat(format, eventtime.SimpleDate, dateZone); err != nil {
			s.Fail("indexNameBuilder.dateFormat", err.Error())
		}
	}
	// UseLocalTime makes the escapes use the time that Expand is given: the event's.
	if n.prefix, err = escape.NewEscaper(n.pattern, escape.EscapeOptions{Location: escapeZone, UseLocalTime: true}); err == nil {
		_, err = n.example()
	}
	if err != nil {
		s.Fail("indexName", err.Error())
	}
	return n
}

// readDate returns the suffix's format and zone, and the zone of escapes (nil: the machine's).
// Flume never passes the two properties to its builder, so compat ignores them.
func readDate(s topologies.Settings, compat bool) (format string, dateZone, escapeZone *time.Location) {
	format, dateZone = "yyyy-MM-dd", time.UTC
	if compat {
		return format, dateZone, nil
	}
	if text := strings.TrimSpace(s.String("indexNameBuilder.dateFormat")); text != "" {
		format = text
	}
	if name, _ := s.Value("indexNameBuilder.timeZone"); strings.TrimSpace(name.Text) != "" {
		zone, err := escape.TimeZone(strings.TrimSpace(name.Text))
		if err != nil {
			s.Fail("indexNameBuilder.timeZone", err.Error())
		}
		if dateZone, escapeZone = zone, zone; zone == nil {
			dateZone = time.Local
		}
	}
	return format, dateZone, escapeZone
}
