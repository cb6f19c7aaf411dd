package edge

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// NoProxy as Config.Proxy has a host ignore HTTPS_PROXY.
const NoProxy = "none"

const maxProxyAnswerBytes = 16 << 10

// proxy is an HTTP proxy. Its String has no credentials.
type proxy struct {
	address string
	tls     bool
	user    *url.Userinfo
}

func (p proxy) String() string { return p.address }

// errProxyURL does not quote the text: in one that is malformed, a password cannot be found.
var errProxyURL = errors.New("want http://[USER:PASSWORD@]HOST:PORT or https://..., with special characters of the password as %XX")

func parseProxy(text string) (proxy, error) {
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil {
		return proxy{}, errProxyURL
	}
	return proxyOf(u)
}

func proxyOf(u *url.URL) (proxy, error) {
	defaultPort, known := map[string]string{"http": "80", "https": "443"}[u.Scheme]
	port := cmp.Or(u.Port(), defaultPort)
	_, badPort := strconv.ParseUint(port, 10, 16)
	if !known || badPort != nil || u.Hostname() == "" || strings.Trim(u.Path, "/")+u.RawQuery+u.Fragment != "" {
		return proxy{}, errProxyURL
	}
	return proxy{net.JoinHostPort(u.Hostname(), port), u.Scheme == "https", u.User}, nil
}

// connect returns a connection to target through the proxy.
func (p proxy) connect(ctx context.Context, target string) (net.Conn, error) {
	conn, err := dialTCP(ctx, p.address)
	if err != nil {
		return nil, fmt.Errorf("cannot reach proxy %s: %w; check its address, and that it is running", p, err)
	}
	defer closeOnDone(ctx, conn)()
	if p.tls {
		host, _, _ := net.SplitHostPort(p.address) // proxyOf has joined it
		conn = tls.Client(conn, &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12})
	}
	status, err := p.ask(conn, target)
	if err != nil {
		err = fmt.Errorf("proxy %s does not answer CONNECT: %w; check that it is an HTTP proxy, and its scheme", p, err)
	} else if status/100 != 2 {
		err = fmt.Errorf("proxy %s answered %d %s; %s", p, status, http.StatusText(status), p.advice(status, target))
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// ask sends CONNECT, and reads no further than the answer's header: the node's INFO line follows at once.
func (p proxy) ask(conn net.Conn, target string) (status int, err error) {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: target}, Host: target, Header: http.Header{"User-Agent": {"sluice"}}}
	if p.user != nil {
		password, _ := p.user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(p.user.Username()+":"+password)))
	}
	if err := conn.SetDeadline(time.Now().Add(dialTimeout)); err != nil {
		return 0, err
	}
	if err := request.Write(conn); err != nil {
		return 0, err
	}
	in := &byteReader{from: io.LimitReader(conn, maxProxyAnswerBytes)}
	answer, err := http.ReadResponse(bufio.NewReader(in), request)
	if err != nil {
		return 0, cmp.Or(in.err, errors.New("its answer is not HTTP")) // err quotes it, and it may be an echo of the credentials
	}
	return answer.StatusCode, conn.SetDeadline(time.Time{})
}

// byteReader keeps a bufio.Reader from reading ahead.
type byteReader struct {
	from io.Reader
	err  error // of the last Read
}

func (r *byteReader) Read(p []byte) (n int, _ error) {
	n, r.err = r.from.Read(p[:min(len(p), 1)])
	return n, r.err
}

func (p proxy) advice(status int, target string) string {
	switch {
	case status == http.StatusProxyAuthRequired && p.user == nil:
		return "it requires credentials, so put USER:PASSWORD@ in its URL"
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized:
		return "check the user and password in its URL, and that it takes Basic authentication"
	case status >= http.StatusInternalServerError:
		return "check that it can reach " + target + ", and that the node is running"
	}
	return "configure it to allow CONNECT to " + target + "; many proxies allow only port 443"
}
