// Package oauthprops reaches an OAuth identity provider as Kafka's properties describe it:
// a URL, and the ssl.* options of the JAAS entry.
package oauthprops

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/security/keystores"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

const (
	maxBytes     = 1 << 20 // of a response or a file
	maxRedirects = 3
)

// Endpoint is a JWKS or token endpoint, or a file that stands for one. Its errors leave out
// the URL's user and query.
type Endpoint struct {
	url    *url.URL
	client *http.Client // nil for a file
}

// NewEndpoint checks the URL and reads the stores that options name. It opens no connection.
func NewEndpoint(rawURL string, options map[string]string) (*Endpoint, error) {
	u, err := url.Parse(strings.TrimSpace(rawURL))
	if err != nil {
		return nil, errScheme
	}
	if u.Scheme == "file" && u.Path+u.Opaque != "" && (u.Host == "" || u.Host == "localhost") {
		return &Endpoint{url: u}, nil
	}
	if err := checkURL(u); err != nil {
		return nil, err
	}
	config, err := tlsConfig(options)
	if err != nil {
		return nil, err
	}
	return &Endpoint{url: u, client: &http.Client{
		Transport: trust.Transport(&http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}),
		CheckRedirect: func(next *http.Request, via []*http.Request) error {
			if len(via) > maxRedirects || via[0].Method != http.MethodGet || next.URL.Scheme != u.Scheme {
				return http.ErrUseLastResponse
			}
			return checkURL(next.URL)
		},
	}}, nil
}

var errScheme = errors.New("want https://HOST/PATH or file:/PATH")

func checkURL(u *url.URL) error {
	address, _ := netip.ParseAddr(u.Hostname())
	switch {
	case u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http":
		return errScheme
	case u.Scheme == "http" && u.Hostname() != "localhost" && !address.IsLoopback():
		return errors.New("plain http is allowed only on loopback, since anyone on the network could forge keys or read secrets; use https")
	}
	return nil
}

var tlsOptions = []string{
	"ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.certificates", "ssl.truststore.type",
	"ssl.keystore.location", "ssl.keystore.password", "ssl.key.password", "ssl.keystore.type", "ssl.protocol",
}

func tlsConfig(options map[string]string) (config *tls.Config, err error) {
	for _, name := range slices.Sorted(maps.Keys(options)) {
		if strings.HasPrefix(name, "ssl.") && !slices.Contains(tlsOptions, name) {
			return nil, fmt.Errorf("the JAAS option %.60q is not supported; these are: %s", name, strings.Join(tlsOptions, ", "))
		}
	}
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	if trust.RevocationAsked(jaas.FromEnvironment(os.Getenv)) {
		config.VerifyConnection = func(tls.ConnectionState) error { return fmt.Errorf("%w; remove the option", trust.ErrNoFetching) }
	}
	if pem := options["ssl.truststore.certificates"]; pem != "" {
		if config.RootCAs = x509.NewCertPool(); !config.RootCAs.AppendCertsFromPEM([]byte(pem)) {
			return nil, errors.New(`the JAAS option ssl.truststore.certificates: want certificates in PEM form, with \n between lines`)
		}
	} else if path := options["ssl.truststore.location"]; path != "" {
		if config.RootCAs, err = keystores.LoadTruststore(path, options["ssl.truststore.password"]); err != nil {
			return nil, fmt.Errorf("the identity provider's truststore: %w", err)
		}
	}
	if path := options["ssl.keystore.location"]; path != "" {
		certificate, err := keystores.LoadKeystore(path, cmp.Or(options["ssl.key.password"], options["ssl.keystore.password"]))
		if err != nil {
			return nil, fmt.Errorf("the JAAS option ssl.keystore.location: %w", err)
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// IsFile reports whether the URL names a file.
func (e *Endpoint) IsFile() bool { return e.client == nil }

// String is the URL without its user and query.
func (e *Endpoint) String() string {
	return (&url.URL{Scheme: e.url.Scheme, Opaque: e.url.Opaque, Host: e.url.Host, Path: e.url.Path}).String()
}

// Get returns the file or the response, of at most 1 MiB. ctx must have a deadline.
func (e *Endpoint) Get(ctx context.Context) ([]byte, error) {
	if !e.IsFile() {
		return e.do(ctx, http.MethodGet, http.Header{}, "")
	}
	return textfile.ReadRegular(e.url.Path+e.url.Opaque, maxBytes)
}

// Post sends a form to an endpoint that is no file. It follows no redirect. If the status
// is not 200, the body comes with the error.
func (e *Endpoint) Post(ctx context.Context, authorization string, form url.Values) ([]byte, error) {
	return e.do(ctx, http.MethodPost, http.Header{"Authorization": {authorization}, "Content-Type": {"application/x-www-form-urlencoded"}}, form.Encode())
}

func (e *Endpoint) do(ctx context.Context, method string, header http.Header, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, e.url.String(), strings.NewReader(body))
	if err != nil {
		return nil, errScheme
	}
	request.Header = header
	request.Header.Set("Accept", "application/json")
	response, err := e.client.Do(request)
	err = servertext.WithoutURL(err)
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return nil, fmt.Errorf("%s did not answer in time", e)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e, err)
	}
	defer func() { _ = response.Body.Close() }()
	content, err := bounded.ReadAll(response.Body, "the response", maxBytes)
	if err != nil {
		err = fmt.Errorf("%s: %w", e, err)
	}
	if response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s answered %d %s", e, response.StatusCode, http.StatusText(response.StatusCode))
	}
	return content, err
}
