package otlp

import (
	"cmp"
	"crypto/tls"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/sink/internal/httpclient"
	"github.com/sluicehq/sluice/topologies"
)

type settings struct {
	url      string // its query may hold a secret
	shown    string // without its secrets
	encoding otlp.Encoding
	gzip     bool
	header   http.Header
	secrets  http.Header // those of the configuration
	resource map[string]string
	maxBytes int
	tls      *tls.Config

	connectTimeout, requestTimeout time.Duration
}

func readSettings(s topologies.Settings) (c settings, err error) {
	is := func(property, word string) bool {
		return strings.EqualFold(strings.TrimSpace(s.String(property)), word)
	}
	c = settings{
		encoding: otlp.Protobuf, gzip: is("compression", "gzip"), header: http.Header{"User-Agent": {"sluice"}}, secrets: httpclient.ReadHeaders(s), resource: map[string]string{}, maxBytes: s.Int("maxRequestBytes"),
		connectTimeout: s.Duration("connectTimeout"), requestTimeout: s.Duration("requestTimeout"),
	}
	maps.Copy(c.header, c.secrets)
	if is("encoding", "json") {
		c.encoding = otlp.JSON
	}
	if c.header.Set("Content-Type", string(c.encoding)); c.gzip {
		c.header.Set("Content-Encoding", "gzip")
	}
	for _, name := range s.Keys("resource.") {
		c.resource[name] = s.String("resource." + name)
	}
	u := readEndpoint(s)
	if u == nil {
		return c, s.Err()
	}
	c.url, c.shown = u.String(), httpclient.Shown(u)
	if u.Scheme == "https" {
		if c.tls, err = tlsprops.MutualHTTPS(s); err != nil {
			return c, err
		}
	}
	return c, s.Err()
}

func readEndpoint(s topologies.Settings) *url.URL {
	u, err := url.Parse(strings.TrimSpace(s.String("endpoint")))
	if err != nil || u.Hostname() == "" || u.Scheme != "http" && u.Scheme != "https" {
		s.Fail("endpoint", "want a URL such as http://collector:4318")
		return nil
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); u.Port() != "" && (err != nil || port == 0) {
		s.Fail("endpoint", "it needs a port from 1 to 65535")
	}
	if u.User != nil {
		s.Fail("endpoint", "it holds credentials; move them to token or headers.Authorization")
	}
	if !strings.HasSuffix(u.Path, otlp.Path) {
		u.Path = cmp.Or(u.Path, "/")
		u = u.JoinPath(otlp.Path)
	}
	return u
}
