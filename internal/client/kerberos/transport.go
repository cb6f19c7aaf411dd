package kerberos

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	// nextKDCAfter is how long a KDC may be silent before the next is asked too, as in MIT's client.
	nextKDCAfter = time.Second
	// tcpHeadStart is how long TCP is tried after an unanswered datagram, before the next KDC is asked.
	tcpHeadStart = 250 * time.Millisecond
	// defaultRequestTimeout bounds one request over all KDCs. MIT's client waits about as long.
	defaultRequestTimeout = 25 * time.Second
	// preferFor is how long the KDC that ended a wait is asked first. Then krb5.conf's order applies again.
	preferFor = 30 * time.Second

	asReplyTag, tgsReplyTag = 0x6b, 0x6d
)

// transport chooses among the KDCs of a realm. It is safe for concurrent use.
type transport struct {
	roundTrip func(context.Context, attempt, kdcRequest) ([]byte, error)
	preferred sync.Map // realm to preference
}

// kdcRequest is an encoded message for any of some KDCs.
type kdcRequest struct {
	conf    krb5Conf
	realm   string
	hosts   []string
	message []byte
}

// attempt is one try of a request.
type attempt struct {
	endpoint
	listed   endpoint      // as configured, before its name was resolved
	patience time.Duration // until the next attempt starts
}

type preference struct {
	attempt
	until time.Time
}

// outcome ends an attempt. It has a reply, an error, or the addresses of a name.
type outcome struct {
	attempt
	took      time.Duration
	reply     []byte
	err       error
	addresses []endpoint
}

// send returns the first answer and who gave it. A KRB-ERROR is returned as a *kdcError.
func (t *transport) send(ctx context.Context, r kdcRequest) ([]byte, endpoint, error) {
	timeout := r.conf.duration("request_timeout", defaultRequestTimeout)
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer from %s within %v", strings.Join(r.hosts, ", "), timeout))
	defer cancel()
	began := time.Now()
	answer, err := t.firstAnswer(ctx, r)
	if err != nil {
		return nil, endpoint{}, &unreachableError{realm: r.realm, why: err.Error()}
	}
	if time.Since(began) >= nextKDCAfter {
		// A slow KDC gets more time: each copy of a request with a stale key may count towards a lockout.
		answer.patience = nextKDCAfter + min(2*answer.took, timeout/2)
		t.preferred.Store(r.realm, preference{answer.attempt, time.Now().Add(preferFor)})
	}
	return answer.reply, answer.endpoint, answer.err
}

// attempts lists what to try, in order.
func (t *transport) attempts(r kdcRequest) (queue []attempt) {
	endpoints := r.conf.endpoints(r.hosts, len(r.message))
	stored, _ := t.preferred.Load(r.realm)
	if p, ok := stored.(preference); ok && time.Now().Before(p.until) && slices.Contains(endpoints, p.listed) {
		queue = append(queue, p.attempt)
	}
	for _, e := range endpoints {
		if len(queue) == 0 || queue[0].endpoint != e {
			queue = append(queue, attempt{e, e, nextKDCAfter})
		}
	}
	return queue
}

// firstAnswer starts the next attempt whenever one fails or stays silent. Earlier ones go on,
// so a slow KDC can still answer.
func (t *transport) firstAnswer(ctx context.Context, r kdcRequest) (outcome, error) {
	queue, outcomes := t.attempts(r), make(chan outcome)
	var failure error
	for running := 0; running > 0 || len(queue) > 0; {
		var latest attempt
		var silence <-chan time.Time
		if len(queue) > 0 {
			latest, queue = queue[0], queue[1:]
			t.start(ctx, latest, r, outcomes)
			silence = time.After(latest.patience)
			running++
		}
		select {
		case <-silence:
			if latest.network == "udp" {
				queue = tcpNext(queue)
			}
		case <-ctx.Done():
			return outcome{}, context.Cause(ctx)
		case o := <-outcomes:
			if o.final() {
				return o, nil
			}
			running--
			failure = cmp.Or(failure, o.err)
			queue = o.reorder(queue)
		}
	}
	return outcome{}, cmp.Or(context.Cause(ctx), failure, errors.New("their names have no address"))
}

// tcpNext moves the first attempt by TCP to the front. Otherwise a firewall that drops UDP would
// cost a second for each KDC, and an Active Directory domain may have dozens.
func tcpNext(queue []attempt) []attempt {
	i := slices.IndexFunc(queue, func(a attempt) bool { return a.network == "tcp" })
	if i <= 0 {
		return queue
	}
	tcp := queue[i]
	tcp.patience = tcpHeadStart
	return slices.Concat([]attempt{tcp}, queue[:i], queue[i+1:])
}

func (t *transport) start(ctx context.Context, a attempt, r kdcRequest, outcomes chan<- outcome) {
	task.Go(task.Logged(nil, "request to a KDC"), func() {
		o, began := outcome{attempt: a}, time.Now()
		if !a.resolved() {
			o.addresses, o.err = a.resolve(ctx)
		} else if o.reply, o.err = t.roundTrip(ctx, a, r); o.err == nil {
			o.err = errorIn(o.reply, a.endpoint)
		}
		o.took = time.Since(began)
		_ = task.Send(ctx, outcomes, o)
	})
}

// errorIn returns nil for a reply with a ticket.
func errorIn(reply []byte, from endpoint) error {
	if len(reply) > 0 && (reply[0] == asReplyTag || reply[0] == tgsReplyTag) {
		return nil
	}
	var refusal messages.KRBError
	if refusal.Unmarshal(reply) != nil {
		return from.notAKDC()
	}
	return &kdcError{refusal}
}

// final reports whether a KDC has decided on the request.
func (o outcome) final() bool {
	if refused(o.err) {
		return !hasCode(o.err, errorcode.KRB_ERR_RESPONSE_TOO_BIG, errorcode.KDC_ERR_SVC_UNAVAILABLE)
	}
	return o.err == nil && o.reply != nil
}

// reorder returns what remains to be tried after o.
func (o outcome) reorder(queue []attempt) []attempt {
	next := o.addresses
	if o.network == "udp" && hasCode(o.err, errorcode.KRB_ERR_RESPONSE_TOO_BIG) {
		tcp := endpoint{"tcp", o.address}
		next = []endpoint{tcp}
		queue = slices.DeleteFunc(queue, func(a attempt) bool { return a.network == "udp" || a.endpoint == tcp })
	}
	for i, e := range next {
		queue = slices.Insert(queue, i, attempt{e, o.listed, o.patience})
	}
	return queue
}

const (
	maxReplyBytes = 1 << 20
	// resendAfter is how long after an attempt's patience a datagram counts as lost.
	resendAfter = 2 * time.Second
)

// roundTrip sends a request to one KDC, and waits for its reply until ctx ends.
func roundTrip(ctx context.Context, a attempt, r kdcRequest) ([]byte, error) {
	if a.network == "https" {
		return a.askProxy(ctx, r)
	}
	conn, err := new(net.Dialer).DialContext(ctx, a.network, a.address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	if a.network == "udp" {
		return exchangeDatagrams(conn, r.message, a.patience+resendAfter)
	}
	if _, err := conn.Write(framed(r.message)); err != nil {
		return nil, err
	}
	return a.readFrame(conn)
}

// exchangeDatagrams repeats message, with exponential backoff, until it is answered or conn fails.
func exchangeDatagrams(conn net.Conn, message []byte, wait time.Duration) ([]byte, error) {
	reply := make([]byte, 64<<10)
	for ; ; wait *= 2 {
		if _, err := conn.Write(message); err != nil {
			return nil, err
		}
		_ = conn.SetReadDeadline(time.Now().Add(wait)) // if conn is closed, Read says so
		if n, err := conn.Read(reply); !errors.Is(err, os.ErrDeadlineExceeded) {
			return reply[:n], err
		}
	}
}

// framed puts a length of four bytes before data.
func framed(data []byte) []byte {
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
}

func (e endpoint) readFrame(in io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(in, binary.BigEndian, &size); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s closed the connection", e.address)
	} else if err != nil {
		return nil, err
	}
	if size > maxReplyBytes {
		return nil, e.notAKDC()
	}
	reply := make([]byte, size)
	_, err := io.ReadFull(in, reply)
	return reply, err
}

func (e endpoint) notAKDC() error { return fmt.Errorf("%s does not answer as a KDC", e.address) }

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
