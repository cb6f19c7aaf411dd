package remoteconf

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

const (
	maxBytes       = 8 << 20 // what the reader of a flume.conf takes
	maxRedirects   = 5
	requestTimeout = 30 * time.Second
)

// IsHTTP reports whether uri is an http or https URI.
func IsHTTP(uri string) bool {
	uri = strings.ToLower(uri)
	return strings.HasPrefix(uri, "http:") || strings.HasPrefix(uri, "https:")
}

// localPath returns the file that a file: or classpath: URI names. Of Flume's classpath only
// its first entry is searched, the configuration directory.
func localPath(uri, confDir string) (string, error) {
	scheme, rest, _ := strings.Cut(uri, ":")
	if _, err := os.Stat(rest); err != nil {
		if decoded, err := url.PathUnescape(rest); err == nil {
			rest = decoded
		}
	}
	switch {
	case scheme == "file":
		return "/" + strings.TrimLeft(rest, "/"), nil
	case scheme == "classpath" && confDir != "":
		return filepath.Join(confDir, rest), nil
	case scheme == "classpath":
		return "", fmt.Errorf("-u %s: name the directory that holds it with -c", uri)
	}
	return "", fmt.Errorf("-u %s: want an http:, https:, file: or classpath: URI; name a file with -f", topologies.Redact(uri))
}

// fromURIs returns the configuration at the URIs, of which later ones override earlier ones.
func (l *Location) fromURIs(properties map[string]string) (*source, error) {
	s := &source{}
	for _, uri := range l.URIs {
		p, err := l.placeOf(uri, properties)
		if err != nil {
			return nil, err
		}
		s.places = append(s.places, p)
	}
	return s, nil
}

func (l *Location) placeOf(uri string, properties map[string]string) (place, error) {
	if !IsHTTP(uri) {
		path, err := localPath(uri, l.ConfDir)
		return localFile(path), err
	}
	u, err := url.Parse(uri)
	if err != nil || u.Host == "" { // the error may quote a password
		return nil, errors.New("a configuration URI is malformed; want http://HOST:PORT/PATH, with special characters percent-encoded")
	}
	if l.User != "" {
		u.User = url.UserPassword(l.User, cmp.Or(l.Password, os.Getenv("SLUICE_CONF_PASSWORD")))
	}
	var config *tls.Config
	if u.Scheme == "https" {
		if config, err = tlsConfig(properties); err != nil {
			return nil, err
		}
	}
	return &httpFile{url: u, client: &http.Client{
		Timeout: requestTimeout, CheckRedirect: checkRedirect,
		Transport: trust.Transport(&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true}),
	}}, nil
}

// tlsConfig has the stores that Java's HTTPS client would use under Flume.
func tlsConfig(properties map[string]string) (*tls.Config, error) {
	store := func(property, variable string) (path, password string) {
		return cmp.Or(properties[property], os.Getenv(variable+"_PATH")), cmp.Or(properties[property+"Password"], os.Getenv(variable+"_PASSWORD"))
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if trust.RevocationAsked(properties) {
		config.VerifyConnection = func(tls.ConnectionState) error { return fmt.Errorf("%w; remove the option", trust.ErrNoFetching) }
	}
	if path, password := store("javax.net.ssl.trustStore", "FLUME_SSL_TRUSTSTORE"); path != "" {
		var err error
		if config.RootCAs, err = keystores.LoadTruststore(path, password); err != nil {
			return nil, fmt.Errorf("javax.net.ssl.trustStore: %w", err)
		}
	}
	if path, password := store("javax.net.ssl.keyStore", "FLUME_SSL_KEYSTORE"); path != "" {
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			certificate, err := keystores.LoadKeystore(path, password)
			return &certificate, err
		}
	}
	return config, nil
}

// checkRedirect keeps a configuration, which can run commands, from coming over a weaker channel.
func checkRedirect(next *http.Request, via []*http.Request) error {
	switch {
	case len(via) > maxRedirects:
		return fmt.Errorf("more than %d redirects", maxRedirects)
	case via[len(via)-1].URL.Scheme == "https" && next.URL.Scheme != "https":
		return errors.New("refusing a redirect from https to http")
	}
	next.Header.Del("Referer") // it would pass on the query
	if next.URL.Host != via[0].URL.Host {
		next.Header.Del("Authorization")
	}
	return nil
}

type localFile string

func (f localFile) String() string { return string(f) }

func (f localFile) Get(context.Context) ([]byte, error) {
	def, err := deploy.ReadDefinition(deploy.Definition{}, string(f))
	if err != nil {
		return nil, err
	}
	if len(def.Files) != 1 {
		return nil, fmt.Errorf("%s is a directory; beside an http URI, name each file", f)
	}
	return []byte(def.Files[0].Text), nil
}

// httpFile asks for a file only if it differs from the last one.
type httpFile struct {
	url    *url.URL
	client *http.Client

	mu                 sync.Mutex
	data               []byte
	etag, lastModified string
}

// String leaves out the user and the query, which may be secrets.
func (f *httpFile) String() string { return f.url.Scheme + "://" + f.url.Host + f.url.EscapedPath() }

func (f *httpFile) Get(ctx context.Context) ([]byte, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	err := f.refresh(ctx)
	err = servertext.WithoutURL(err)
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		err = fmt.Errorf("%w; trust the server's CA with -Djavax.net.ssl.trustStore=FILE, and use a host name that its certificate has", err)
	}
	if err != nil {
		return nil, fmt.Errorf("get %s: %w", f, err)
	}
	return f.data, nil
}

func (f *httpFile) refresh(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, f.url.String(), nil)
	if err != nil {
		return err
	}
	if f.etag != "" {
		request.Header.Set("If-None-Match", f.etag)
	}
	if f.lastModified != "" {
		request.Header.Set("If-Modified-Since", f.lastModified)
	}
	response, err := f.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	switch code := response.StatusCode; {
	case code == http.StatusNotModified && f.data != nil:
		return nil
	case code == http.StatusUnauthorized || code == http.StatusForbidden:
		return fmt.Errorf("status %d %s; check --conf-user and --conf-password", code, http.StatusText(code))
	case code != http.StatusOK:
		return fmt.Errorf("status %d %s; check the URI and the server", code, http.StatusText(code))
	}
	data, err := io.ReadAll(io.LimitReader(response.Body, maxBytes+1))
	if err != nil {
		return err
	}
	if len(data) > maxBytes {
		return fmt.Errorf("it is larger than %d MiB; check that the URI names a configuration", maxBytes>>20)
	}
	f.data, f.etag, f.lastModified = data, response.Header.Get("Etag"), response.Header.Get("Last-Modified")
	if f.lastModified == response.Header.Get("Date") {
		f.etag, f.lastModified = "", "" // a second change within that second would look like none
	}
	return nil
}
