package kerberos

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"

	"github.com/jcmturner/gofork/encoding/asn1"
)

// proxyMessage is the KDC-PROXY-MESSAGE of MS-KKDCP.
type proxyMessage struct {
	Frame []byte `asn1:"explicit,tag:0"` // as on TCP
	Realm string `asn1:"generalstring,optional,explicit,tag:1"`
}

// askProxy sends a request through an HTTPS proxy, such as FreeIPA's. It follows no redirect.
func (e endpoint) askProxy(ctx context.Context, r kdcRequest) ([]byte, error) {
	roots, err := r.conf.httpAnchors(r.realm)
	if err != nil {
		return nil, err
	}
	body, err := asn1.Marshal(proxyMessage{Frame: framed(r.message), Realm: r.realm})
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/kerberos")
	https := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}
	defer https.CloseIdleConnections() // also ends a dial that ctx has abandoned
	response, err := https.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", e.address, err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: HTTP %d", e.address, response.StatusCode)
	}
	if body, err = io.ReadAll(io.LimitReader(response.Body, maxReplyBytes)); err != nil {
		return nil, fmt.Errorf("%s: %w", e.address, err)
	}
	return e.parseProxyReply(body)
}

func (e endpoint) parseProxyReply(body []byte) ([]byte, error) {
	var reply proxyMessage
	if _, err := asn1.Unmarshal(body, &reply); err != nil {
		return nil, e.notAKDC()
	}
	return e.readFrame(bytes.NewReader(reply.Frame))
}

// httpAnchors returns the CAs of a realm's proxies; nil stands for the system's.
func (c krb5Conf) httpAnchors(realm string) (*x509.CertPool, error) {
	anchors := c.all("realms", realm, "http_anchors")
	if len(anchors) == 0 {
		return nil, nil
	}
	roots := x509.NewCertPool()
	for _, anchor := range anchors {
		found := false
		for _, path := range anchorFiles(anchor) {
			if pem, err := readFile(path); err == nil && roots.AppendCertsFromPEM(pem) {
				found = true
			}
		}
		if !found {
			return nil, fmt.Errorf("cannot read a PEM certificate from %q; check http_anchors in %s", anchor, c.source)
		}
	}
	return roots, nil
}

func anchorFiles(anchor string) []string {
	if variable, ok := strings.CutPrefix(anchor, "ENV:"); ok {
		anchor = os.Getenv(variable)
	}
	if dir, ok := strings.CutPrefix(anchor, "DIR:"); ok {
		paths, _ := filepath.Glob(filepath.Join(dir, "*"))
		return paths
	}
	return []string{strings.TrimPrefix(anchor, "FILE:")}
}
