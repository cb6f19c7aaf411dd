package kafkatools

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// maxBodyBytes is how much of a response is searched for the expected text.
const maxBodyBytes = 1 << 20

var errHTTPLogin = errors.New("it refused the login; check --username and --password")

// httpProbe is how cub asks an HTTP service.
type httpProbe struct {
	secure, ignoreCert bool
	username, password string
}

func (p *httpProbe) flags(f *pflag.FlagSet) {
	f.BoolVar(&p.secure, "secure", false, "use HTTPS")
	f.BoolVar(&p.ignoreCert, "ignore-cert", false, "do not verify the HTTPS server's certificate")
	f.StringVar(&p.username, "username", "", "user for HTTP basic authentication")
	f.StringVar(&p.password, "password", "", "password for HTTP basic authentication")
}

// awaitService returns the check of a service whose page at path contains text.
func awaitService(path, text string) func(*cub, []string) error {
	return func(c *cub, operands []string) error {
		address, err := hostPort(operands)
		if err != nil {
			return err
		}
		page := &url.URL{Scheme: "http", Host: address, Path: path}
		if c.http.secure {
			page.Scheme = "https"
		}
		return c.await(page.String(), func(ctx context.Context) error { return c.http.get(ctx, page, text) })
	}
}

func (c *cub) awaitURL(operands []string) error {
	page, err := url.Parse(operands[0])
	if err != nil || page.Scheme != "http" && page.Scheme != "https" {
		return &cli.UsageError{Err: errors.New("http-ready: want a URL that begins with http:// or https://")}
	}
	return c.await(page.Host, func(ctx context.Context) error { return c.http.get(ctx, page, "") })
}

func (p *httpProbe) get(ctx context.Context, page *url.URL, text string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, page.String(), nil)
	if err != nil {
		return err
	}
	if p.username != "" || p.password != "" {
		request.SetBasicAuth(p.username, p.password)
	}
	client := http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: p.ignoreCert},
	}}
	response, err := client.Do(request)
	if err != nil {
		return errors.Unwrap(err) // without the URL, whose query may hold a secret
	}
	defer func() { _ = response.Body.Close() }()
	switch {
	case response.StatusCode == http.StatusUnauthorized:
		return errHTTPLogin
	case response.StatusCode/100 != 2:
		return fmt.Errorf("HTTP status %d", response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxBodyBytes))
	if err == nil && !strings.Contains(string(body), text) {
		return fmt.Errorf("its response lacks %q; check the host and the port", text)
	}
	return err
}

// notDenied reports whether waiting can help with err.
func notDenied(err error) bool {
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return !untrusted && !errors.Is(err, errHTTPLogin)
}
