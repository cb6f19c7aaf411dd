package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"
)

const (
	kdcTimeout    = 3 * time.Second // for one KDC over one protocol
	maxReplyBytes = 1 << 20
)

// endpoint is one way to reach a KDC.
type endpoint struct{ network, address string }

// transport sends requests to the KDCs of a realm. It is not safe for concurrent use.
type transport struct {
	// failedAt orders the endpoints: one that has failed is tried after the others,
	// so that a dead KDC does not use up the deadline of every call.
	failedAt map[endpoint]time.Time
}

// endpoints lists a realm's KDCs, TCP first: tickets often exceed a datagram.
func endpoints(ctx context.Context, conf krb5Conf, realm string) ([]endpoint, error) {
	hosts := strings.Fields(strings.Join(conf.all("realms", realm, "kdc"), " "))
	if len(hosts) == 0 && conf.flag("dns_lookup_kdc", conf.flag("dns_fallback", true)) {
		for _, network := range []string{"tcp", "udp"} {
			_, records, _ := net.DefaultResolver.LookupSRV(ctx, "kerberos", network, realm+".")
			for _, r := range records {
				hosts = append(hosts, network+"/"+net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
			}
		}
	}
	networks := []string{"tcp", "udp"}
	if limit := conf.first("libdefaults", "udp_preference_limit"); limit == "0" || limit == "1" {
		networks = networks[:1]
	}
	var list []endpoint
	for _, network := range networks {
		for _, host := range hosts {
			host = strings.TrimPrefix(host, network+"/")
			if strings.Contains(host, "/") { // for the other protocol, or an HTTPS proxy
				continue
			}
			if _, _, err := net.SplitHostPort(host); err != nil {
				host = net.JoinHostPort(strings.Trim(host, "[]"), "88")
			}
			list = append(list, endpoint{network, host})
		}
	}
	if len(list) == 0 {
		return nil, fmt.Errorf("no KDC is known for realm %q; add kdc = HOST to it under [realms] in %s (realm names are case-sensitive)", realm, conf.source)
	}
	return list, nil
}

// send returns the first reply. A KRB-ERROR is returned as a *kdcError.
func (t *transport) send(ctx context.Context, conf krb5Conf, realm string, request []byte) ([]byte, error) {
	list, err := endpoints(ctx, conf, realm)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(list, func(a, b endpoint) int { return t.failedAt[a].Compare(t.failedAt[b]) })
	var first error
	for _, e := range list {
		reply, err := e.roundTrip(ctx, request)
		if err == nil {
			var refusal messages.KRBError
			if refusal.Unmarshal(reply) != nil {
				return reply, nil
			}
			err = &kdcError{refusal}
			if code := refusal.ErrorCode; code != errorcode.KRB_ERR_RESPONSE_TOO_BIG && code != errorcode.KDC_ERR_SVC_UNAVAILABLE {
				return nil, err
			}
		}
		if t.failedAt == nil {
			t.failedAt = map[endpoint]time.Time{}
		}
		t.failedAt[e] = time.Now()
		if first == nil {
			first = err
		}
		if ctx.Err() != nil {
			break
		}
	}
	// Not wrapped: callers would take a network error for one of their own connection.
	return nil, fmt.Errorf("no KDC of realm %s is reachable: %v", realm, first)
}

func (e endpoint) roundTrip(ctx context.Context, request []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kdcTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, e.network, e.address)
	if err != nil {
		return nil, err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()

	if e.network == "udp" {
		if _, err := conn.Write(request); err != nil {
			return nil, err
		}
		reply := make([]byte, 64<<10)
		n, err := conn.Read(reply)
		return reply[:n], err
	}
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...)); err != nil {
		return nil, err
	}
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s closed the connection", e.address)
	} else if err != nil {
		return nil, err
	}
	if size > maxReplyBytes {
		return nil, fmt.Errorf("%s does not answer as a KDC", e.address)
	}
	reply := make([]byte, size)
	_, err = io.ReadFull(conn, reply)
	return reply, err
}
