//go:build long

package edge

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// answering starts a server that calls serve for each connection.
func answering(t *testing.T, serve func(net.Conn)) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			serve(conn)
			_ = conn.Close()
		}
	}()
	return l.Addr().String()
}

// proxyAnswering starts a proxy that wants the user "me", and then writes answer.
func proxyAnswering(t *testing.T, answer string) string {
	return answering(t, func(conn net.Conn) {
		r, err := http.ReadRequest(bufio.NewReader(conn))
		switch {
		case err != nil || r.Method != http.MethodConnect:
		case r.Header.Get("Proxy-Authorization") != "Basic bWU6czNjcmV0Lw==":
			_, _ = io.WriteString(conn, "HTTP/1.1 407 s3cret\r\n\r\n")
		default:
			_, _ = io.WriteString(conn, answer)
		}
	})
}

const established = "HTTP/1.0 200 Connection established\r\nProxy-agent: x\r\n\r\n"

func openAndRead(t *testing.T, d *dialer, address string) string {
	socket, err := d.open(t.Context(), address)
	if err != nil {
		return err.Error()
	}
	defer socket.abort()
	text, err := io.ReadAll(socket)
	must(t, err)
	return string(text)
}

func TestAProxysAnswerIsExplainedWithoutItsPassword(t *testing.T) {
	const login = "http://me:s3cret%2F@"
	silent := answering(t, func(net.Conn) {})
	for proxy, want := range map[string]string{
		login + proxyAnswering(t, established+"INFO"):        "INFO",
		login + proxyAnswering(t, established):               "is this the --fleet port",
		login + proxyAnswering(t, "HTTP/1.1 403 No\r\n\r\n"): "403 Forbidden; configure it to allow CONNECT to " + silent,
		login + proxyAnswering(t, "HTTP/1.1 503 No\r\n\r\n"): "check that it can reach " + silent,
		login + proxyAnswering(t, "s3cret\r\n\r\n"):          "its answer is not HTTP",
		"http://me:s3cret@" + proxyAnswering(t, ""):          "407 Proxy Authentication Required; check the user and password",
		proxyAnswering(t, ""):                                "it requires credentials",
		login + "127.0.0.1:0":                                "cannot reach proxy 127.0.0.1:0",
		"http://me:s3cret/@127.0.0.1:0":                      "special characters",
		"socks5://me:s3cret@127.0.0.1:0":                     "want http://",
	} {
		got := openAndRead(t, &dialer{proxy: proxy}, silent)
		if says(t, got, want); strings.Contains(got, "s3cret") {
			t.Errorf("the password is shown: %s", got)
		}
	}
}

func TestTheEnvironmentsProxyIsUsedOnlyWhereADirectConnectionFails(t *testing.T) {
	var blocked atomic.Bool
	node := answering(t, func(conn net.Conn) {
		if !blocked.Load() {
			_, _ = io.WriteString(conn, "direct")
		}
	})
	proxy := &url.URL{Scheme: "http", User: url.UserPassword("me", "s3cret/"), Host: proxyAnswering(t, established+"proxied")}
	environment := func(*http.Request) (*url.URL, error) { return proxy, nil }
	d := &dialer{environment: environment}
	says(t, openAndRead(t, d, node), "direct")
	blocked.Store(true)
	says(t, openAndRead(t, d, node), "proxied")
	says(t, openAndRead(t, &dialer{proxy: NoProxy, environment: environment}, node), "is this the --fleet port")
	blocked.Store(false)
	says(t, openAndRead(t, d, node), "proxied")
	proxy.User = nil
	says(t, openAndRead(t, d, node), "direct")
	blocked.Store(true)
	says(t, openAndRead(t, d, node), fmt.Sprintf("by HTTPS_PROXY: proxy %s answered 407", proxy.Host))
}
